// Command local-lambda serves the local stack on loopback, for `make run-lambda`, `make demo-lambda` and the tests that
// need it as a process. It prints a row for each invocation, and writes the functions' log to standard error.
// functions/running-locally.md describes its variables.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"

	"blindpost/internal/util/shellquote"
)

// options are the flags and the surroundings of the command.
type options struct {
	demo, edge, ordered, control, noSchedule bool
	refuse                                   float64
	blindpost                                string

	environ        []string
	stdin          io.Reader
	stdout, stderr io.Writer
}

func main() {
	o := options{environ: os.Environ(), stdin: os.Stdin, stdout: os.Stdout, stderr: os.Stderr}
	flag.BoolVar(&o.demo, "demo", false, "play a computer and a phone with the default settings, then exit")
	flag.StringVar(&o.blindpost, "blindpost", "blindpost", "the `program` in the printed commands; if its path is absolute, the data is kept beside it")
	flag.BoolVar(&o.edge, "edge", false, "add CloudFront: the paths of all protocols, and Agentknock's HTTP endpoints")
	flag.BoolVar(&o.ordered, "ordered", false, "neither reorder nor refuse frames")
	flag.Float64Var(&o.refuse, "refuse", 0, "the `share` of frames that API Gateway refuses")
	flag.BoolVar(&o.control, "control", false, "read commands from standard input until it ends: stop, start, pushes, or pass DURATION")
	flag.BoolVar(&o.noSchedule, "no-schedule", false, "sweep only for the line pass")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := errors.New("it takes no arguments; give settings as variables")
	if flag.NArg() == 0 {
		err = run(ctx, o)
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "local-lambda:", err)
		os.Exit(1)
	}
}

const emulated = `The Lambda handlers are the real ones, and the services of AWS are emulated.
%s
`

const banner = `
Relay:  %[1]s
Binary: %[2]s
App:    %[3]s
functions/running-locally.md explains these addresses and the settings.

To use this computer's browser as the phone, run these in another terminal:

  %[4]s pair --state %[5]s --relay %[1]s --app-url %[3]s%[6]s
  %[4]s ask --state %[5]s 'Deploy?'

%[7]s

` + legend + "\n"

func run(ctx context.Context, o options) error {
	if o.demo {
		own, _ := splitEnviron(o.environ)
		o.environ = []string{"BLINDPOST_TRY_LISTEN=" + anyPort, dynamoVariable + "=" + own["DYNAMO_ENDPOINT"]}
	}
	s, err := newServer(ctx, o)
	if err != nil {
		return err
	}
	defer s.close()
	s.trace.printf(emulated, s.storage.description)
	if o.demo {
		return demo(ctx, s)
	}
	dir := s.storage.folder
	ending := fmt.Sprintf("Pair only once. To start afresh, stop the relay with Ctrl-C, and run:\n\n  rm -r %s", shellquote.Word(dir))
	if dir == "" { // a pairing is worthless once the table is gone
		dir, err = os.MkdirTemp("", "blindpost-lambda-")
		if err != nil {
			return err
		}
		defer func() { _ = os.RemoveAll(dir) }()
		ending = "Ctrl-C stops the relay and deletes that state."
	}
	state := filepath.Join(dir, "ask.json")
	defer stopBackgroundProcess(o.blindpost, state)
	trust := ""
	if s.endpoint.certFile != "" {
		trust = " --ca " + shellquote.Word(s.endpoint.certFile)
	}
	s.trace.printf(banner, s.relayURL(), s.front.url(), s.appURL(), shellquote.Word(o.blindpost), shellquote.Word(state), trust, ending)
	if o.control {
		return s.obey(ctx, o.stdin)
	}
	<-ctx.Done()
	return nil
}

// stopBackgroundProcess stops the process that the printed commands have started. If it outlived the relay, it would
// create a deleted folder again to save its outbox.
func stopBackgroundProcess(blindpost, state string) {
	if _, err := os.Stat(state); err != nil {
		return
	}
	stop := exec.Command(blindpost, "daemon", "stop", "--state", state) //nolint:gosec // the user has named the program
	// After a failure, the process still ends when it notices that its socket is gone.
	_ = stop.Run()
}
