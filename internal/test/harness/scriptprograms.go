package harness

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// This file implements the script commands that run programs and check their output. doc.go lists their arguments.

func (w *world) number(text string) int {
	n, err := strconv.Atoi(text)
	check(w, err)
	return n
}

func (w *world) pattern(text string) *regexp.Regexp {
	re, err := regexp.Compile("(?m)" + text)
	check(w, err)
	return re
}

// print sets the script's stdout.
func (w *world) print(text string) { _, _ = fmt.Fprint(w.ts.Stdout(), text) }

// run is testscript's exec, and returns the exit status.
func (w *world) run(args []string) int {
	err := w.ts.Exec(args[0], args[1:]...)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return exit.ExitCode()
	}
	check(w, err)
	return 0
}

func (w *world) exits(args []string) {
	if got, want := w.run(args[1:]), w.number(args[0]); got != want {
		w.Fatalf("the exit status is %d, want %d", got, want)
	}
}

func (w *world) json(args []string) {
	got := w.ts.ReadFile("stdout")
	line, isLine := strings.CutSuffix(got, "\n")
	if !isLine || strings.Contains(line, "\n") || !Includes(line, args[0]) {
		w.Fatalf("the output %.1000q is not one line of JSON that includes %s", got, args[0])
	}
}

func (w *world) keep(args []string) {
	value := w.ts.ReadFile("stdout")
	if len(args) > 1 {
		groups := w.pattern(args[1]).FindStringSubmatch(value)
		if groups == nil {
			w.Fatalf("no match for %q in stdout", args[1])
		}
		value = groups[len(groups)-1]
	}
	w.ts.Setenv(args[0], strings.TrimSpace(value))
}

func (w *world) until(args []string) {
	re := w.pattern(args[0])
	pause := 10 * time.Millisecond
	Eventually(w, "a match for "+args[0], func() bool {
		w.run(args[1:])
		if re.MatchString(w.ts.ReadFile("stdout") + w.ts.ReadFile("stderr")) {
			return true
		}
		time.Sleep(pause) // the program may count against a rate limit
		pause = min(2*pause, 2*time.Second)
		return false
	})
}

// command returns a command with the script's environment and directory. testscript does not expose the whole
// environment, so we have it run env(1) to dump it. Starting the program through env also finds it in the script's PATH.
func (w *world) command(args ...string) *exec.Cmd {
	const env = "/usr/bin/env"
	check(w, w.ts.Exec("/bin/sh", "-c", env+` -0 >"$WORK/.environ"`))
	environ := strings.TrimSuffix(w.ts.ReadFile(w.ts.Getenv("WORK")+"/.environ"), "\x00")
	cmd := exec.Command(env, args...) //nolint:gosec // the script chooses it
	cmd.Env = strings.Split(environ, "\x00")
	cmd.Dir = w.ts.MkAbs(".")
	return cmd
}

func (w *world) start(args []string) {
	name := args[0]
	program := args[1:]
	if old := w.processes[name]; old != nil && !old.Ended() {
		w.Fatalf("%s is still running", name)
	}
	file, hasInput := strings.CutPrefix(program[0], "<")
	if !hasInput {
		w.processes[name] = Start(w, w.command(program...))
		return
	}
	input := strings.NewReader(w.ts.ReadFile(file))
	cmd := w.command(program[1:]...)
	cmd.Stdin = input
	w.processes[name] = Start(w, cmd)
}

func (w *world) process(name string) *Process {
	p := w.processes[name]
	if p == nil {
		w.Fatalf("no program was started as %s", name)
	}
	return p
}

func (w *world) await(args []string) { w.print(w.process(args[0]).Expect(args[1]) + "\n") }

func (w *world) enter(args []string) {
	if len(args) == 1 {
		w.process(args[0]).CloseInput()
		return
	}
	w.process(args[0]).Enter(args[1])
}

func (w *world) signal(args []string) {
	signal := map[string]os.Signal{"INT": os.Interrupt, "TERM": syscall.SIGTERM, "KILL": os.Kill}[args[1]]
	if signal == nil {
		w.Fatalf("there is no signal %s", args[1])
	}
	w.process(args[0]).Signal(signal)
}

func (w *world) ends(args []string) {
	p := w.process(args[0]).Ends(w.number(args[1]))
	w.print(p.Stdout.String())
	_, _ = w.ts.Stderr().Write(p.Stderr.Bytes())
}

// daemon returns the id of this computer's background process.
func (w *world) daemon() int {
	w.exits([]string{"0", "blindpost", "daemon", "status", "--json"})
	var status struct{ PID int }
	check(w, json.Unmarshal([]byte(w.ts.ReadFile("stdout")), &status))
	return status.PID
}

func (w *world) crash([]string) {
	daemon, err := os.FindProcess(w.daemon())
	check(w, err)
	check(w, daemon.Kill())
}
