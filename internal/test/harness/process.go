package harness

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"blindpost/internal/test/util/transcript"
)

// Process is a command that was started. It is killed at the end of the test.
//
// In the patterns of its methods a space stands for any white space, because commands wrap their lines.
type Process struct {
	// Cmd is nil for a command that runs in this process.
	Cmd *exec.Cmd
	// Output has both of the others. After [StartMerged] they stay empty.
	Stdout, Stderr, Output transcript.Log
	// Patience bounds each wait.
	Patience time.Duration

	t      testing.TB
	name   string
	stdin  io.WriteCloser
	signal func(os.Signal) error
	done   chan struct{} // closed when it has ended and its output is complete
	status int
	read   int // how much of Output was expected so far
}

func newProcess(t testing.TB, name string) *Process {
	return &Process{t: t, name: name, Patience: Patience, done: make(chan struct{})}
}

// Start starts a command. Its input stays open, unless the command has one.
func Start(t testing.TB, cmd *exec.Cmd) *Process {
	t.Helper()
	p := newProcess(t, fmt.Sprintf("%.200q", cmd.Args))
	cmd.Stdout = io.MultiWriter(&p.Stdout, &p.Output)
	cmd.Stderr = io.MultiWriter(&p.Stderr, &p.Output)
	return p.start(cmd, func() {})
}

// StartMerged is [Start] with one pipe for both outputs, which keeps their order.
func StartMerged(t testing.TB, cmd *exec.Cmd) *Process {
	t.Helper()
	p := newProcess(t, fmt.Sprintf("%.200q", cmd.Args))
	cmd.Stdout = &p.Output
	cmd.Stderr = &p.Output
	return p.start(cmd, func() {})
}

func (p *Process) start(cmd *exec.Cmd, readOutput func()) *Process {
	p.t.Helper()
	if cmd.Stdin == nil {
		var err error
		p.stdin, err = cmd.StdinPipe()
		check(p.t, err)
	}
	check(p.t, cmd.Start())
	p.Cmd = cmd
	p.signal = cmd.Process.Signal
	go func() {
		defer close(p.done)
		readOutput()
		_ = cmd.Wait() // the status tells
		p.status = cmd.ProcessState.ExitCode()
	}()
	p.t.Cleanup(func() { _ = cmd.Process.Kill() }) // it may have ended
	return p
}

// Go runs a command in this process, with both outputs merged. Any signal ends its context.
func Go(t testing.TB, name string, run func(ctx context.Context, in io.Reader, out io.Writer) int) *Process {
	ctx, cancel := context.WithCancel(context.Background())
	in, keys := io.Pipe()
	p := newProcess(t, name)
	p.stdin = keys
	p.signal = func(os.Signal) error {
		cancel()
		return nil
	}
	go func() {
		defer close(p.done)
		// What is typed after the end goes nowhere, as with a shell's pipe.
		defer in.CloseWithError(errors.New("the command has ended"))
		p.status = run(ctx, in, &p.Output)
	}()
	t.Cleanup(func() {
		cancel()
		p.CloseInput()
		<-p.done
	})
	return p
}

// String has the command line and the end of the output.
func (p *Process) String() string {
	out := p.Output.String()
	return fmt.Sprintf("%s, which has printed:\n%s", p.name, out[max(0, len(out)-8<<10):])
}

// Write gives the command input.
func (p *Process) Write(b []byte) (int, error) { return p.stdin.Write(b) }

// Enter types a line.
func (p *Process) Enter(line string) {
	p.t.Helper()
	if _, err := io.WriteString(p, line+"\n"); err != nil {
		p.t.Fatalf("failed to write input (%v) to %v", err, p)
	}
}

// Input writes all of the command's input.
func (p *Process) Input(text string) *Process {
	_, _ = io.WriteString(p, text) // a command may end without reading it
	p.CloseInput()
	return p
}

// CloseInput ends the command's input.
func (p *Process) CloseInput() { _ = p.stdin.Close() }

// Signal sends a signal, unless the command has ended.
func (p *Process) Signal(s os.Signal) {
	p.t.Helper()
	if err := p.signal(s); !errors.Is(err, os.ErrProcessDone) {
		check(p.t, err)
	}
}

// Done is closed when the command has ended.
func (p *Process) Done() <-chan struct{} { return p.done }

// Ended reports whether the command has ended.
func (p *Process) Ended() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// Wait returns the exit status, which is -1 after a signal.
func (p *Process) Wait() int {
	p.t.Helper()
	select {
	case <-p.done:
	case <-time.After(p.Patience):
		p.t.Fatalf("timed out after %v waiting for the exit of %v", p.Patience, p)
	}
	return p.status
}

// Ends checks the exit status, and that each text was printed.
func (p *Process) Ends(status int, texts ...string) *Process {
	p.t.Helper()
	if got := p.Wait(); got != status {
		p.t.Fatalf("status %d, want %d, from %v", got, status, p)
	}
	return p.Shows(texts...)
}

// Shows waits for each text anywhere in the output.
func (p *Process) Shows(texts ...string) *Process {
	p.t.Helper()
	for _, text := range texts {
		p.Prints(regexp.QuoteMeta(text))
	}
	return p
}

// Lacks is [Process.Omits] for texts.
func (p *Process) Lacks(texts ...string) *Process {
	p.t.Helper()
	for _, text := range texts {
		p.Omits(regexp.QuoteMeta(text))
	}
	return p
}

// Prints waits for a match anywhere in the output, and returns its last group.
func (p *Process) Prints(pattern string) string {
	p.t.Helper()
	match, _ := p.find(pattern, 0)
	return match
}

// Expect waits for a match behind the one that was expected last, and returns its last group.
func (p *Process) Expect(pattern string) (match string) {
	p.t.Helper()
	match, p.read = p.find(pattern, p.read)
	return match
}

// Answer waits for a question, and types a line.
func (p *Process) Answer(question, line string) {
	p.t.Helper()
	p.Expect(question)
	p.Enter(line)
}

// Says is [Process.Expect] for several patterns, in their order.
func (p *Process) Says(patterns ...string) *Process {
	p.t.Helper()
	for _, pattern := range patterns {
		p.Expect(pattern)
	}
	return p
}

// Line is [Process.Expect] for an exact text, and returns its whole line.
func (p *Process) Line(text string) string {
	p.t.Helper()
	line, next, err := p.Output.Await(text, p.read, p.done, p.Patience)
	if err != nil {
		p.t.Fatalf("failed to wait for a line (%v) from %v", err, p)
	}
	p.read = next
	return strings.TrimSpace(line)
}

func (p *Process) find(pattern string, from int) (match string, next int) {
	p.t.Helper()
	re := compileWrapped(pattern)
	var output string
	var at []int
	poll(p.Patience, func() bool {
		ended := p.Ended()
		output = p.Output.String()[from:]
		at = re.FindStringSubmatchIndex(output)
		return at != nil || ended
	})
	if at == nil {
		p.t.Fatalf("no match for %q from %v", pattern, p)
	}
	group := at[len(at)-2:]
	if group[0] < 0 {
		return "", from + at[1]
	}
	return output[group[0]:group[1]], from + at[1]
}

// Omits checks that no pattern matches the output so far.
func (p *Process) Omits(patterns ...string) *Process {
	p.t.Helper()
	for _, pattern := range patterns {
		if compileWrapped(pattern).MatchString(p.Output.String()) {
			p.t.Fatalf("unwanted match for %q from %v", pattern, p)
		}
	}
	return p
}

// WantStdout checks all of the standard output.
func (p *Process) WantStdout(want string) {
	p.t.Helper()
	if got := p.Stdout.String(); got != want {
		p.t.Fatalf("the standard output is %.400q, want %.400q, from %v", got, want, p)
	}
}

var spaces = regexp.MustCompile(`(?: [+]?)+`)

func compileWrapped(pattern string) *regexp.Regexp {
	return regexp.MustCompile(spaces.ReplaceAllLiteralString(pattern, `\s+`))
}
