package setup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/cli/escape"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/shared/base/backoff"
)

const (
	maxAnswer = 4096 // bytes
	maxWidth  = 100  // columns
	// childGrace is how long an interrupted command has to withdraw its code or question.
	childGrace = 10 * time.Second
)

// missingFlag is the error for a question that cannot be asked, as with --yes. It names the flag
// that gives the answer.
type missingFlag struct{ flag string }

func (m missingFlag) Error() string {
	return "this needs an answer: run it in a terminal, or give " + m.flag
}

// say prints a paragraph, which may quote other programs.
func (s *setup) say(format string, args ...any) {
	s.screen.Print("%s", s.wrap(fmt.Sprintf(format, args...), ""))
}

// wrap escapes a paragraph and, in a terminal, breaks it into lines. Those after the first begin with indent.
func (s *setup) wrap(text, indent string) string {
	text = escape.Line(text)
	if !s.screen.Draws() {
		return text
	}
	return strings.Join(terminal.Wrap(text, min(s.screen.Width-1, maxWidth)-len(indent)), "\n"+indent)
}

// command prints a line to copy, which must not be wrapped.
func (s *setup) command(line string) { s.screen.Print("\n    %s\n", escape.Line(line)) }

// commandForState returns a line that runs a command of this program on the state of this run.
func (s *setup) commandForState(command string, args ...string) string {
	return terminal.CommandWithState(s.env, s.state, command, args...)
}

// ask returns the answer to a question. flag is how a script gives that answer.
func (s *setup) ask(ctx context.Context, question, flag string) (string, error) {
	if s.yes {
		return "", missingFlag{flag}
	}
	answer, err := s.read(ctx, question)
	if err != nil && ctx.Err() == nil {
		return "", missingFlag{flag}
	}
	return answer, err
}

// read prints a question and returns the next line of input.
func (s *setup) read(ctx context.Context, question string) (string, error) {
	fmt.Fprint(s.env.Stdout, s.wrap(question, ""), " ")
	type result struct {
		line string
		err  error
	}
	read := make(chan result, 1)
	go func() {
		line, err := readLine(s.env.Stdin)
		read <- result{line, err}
	}()
	select {
	case r := <-read:
		if r.err != nil {
			fmt.Fprintln(s.env.Stdout)
			return "", fmt.Errorf("failed to read the answer: %w", r.err)
		}
		return strings.TrimSpace(r.line), nil
	case <-ctx.Done():
		return "", context.Cause(ctx)
	}
}

// readLine reads byte by byte, because what follows the line belongs to the next command.
func readLine(r io.Reader) (string, error) {
	var line []byte
	for b := make([]byte, 1); len(line) < maxAnswer; line = append(line, b[0]) {
		switch _, err := io.ReadFull(r, b); {
		case errors.Is(err, io.EOF) && len(line) > 0, err == nil && b[0] == '\n':
			return string(line), nil
		case err != nil:
			return "", err
		}
	}
	return "", errors.New("the line is too long")
}

// confirm asks before a change. The answer is no by default, and yes with --yes.
func (s *setup) confirm(ctx context.Context, question string) (bool, error) {
	return s.decide(ctx, question, false)
}

// decide asks for a yes or a no. Enter gives the recommended answer.
func (s *setup) decide(ctx context.Context, question string, recommended bool) (bool, error) {
	answers := " [y/N]"
	if recommended {
		answers = " [Y/n]"
	}
	for !s.yes {
		answer, err := s.ask(ctx, question+answers, "--yes")
		if err != nil {
			return false, err
		}
		switch strings.ToLower(answer) {
		case "":
			return recommended, nil
		case "n", "no":
			return false, nil
		case "y", "yes":
			return true, nil
		}
	}
	return true, nil
}

// confirmChanges lists what is about to happen, and returns nil if the user agrees.
func (s *setup) confirmChanges(ctx context.Context, heading string, changes []string) error {
	if len(changes) == 0 {
		return nil
	}
	s.say("%s", heading)
	for _, change := range changes {
		s.screen.Print("* %s", s.wrap(change, "  "))
	}
	yes, err := s.confirm(ctx, "Go ahead?")
	if err == nil && !yes {
		return errDeclined
	}
	return err
}

// offer asks about an optional step. The step is skipped with --yes, and when the input has ended.
func (s *setup) offer(ctx context.Context, question string) (bool, error) {
	if s.yes {
		return false, nil
	}
	yes, _ := s.confirm(ctx, question)
	return yes, context.Cause(ctx)
}

// runInteractive runs another command of this program on our streams, and returns its exit status. It is a process
// of its own because pair reads its input ahead, and would otherwise take the answer to our next question.
func (s *setup) runInteractive(ctx context.Context, args ...string) (int, error) {
	cmd := s.program(ctx, s.env.Environ, s.self, args...)
	cmd.Stdin = s.env.Stdin
	cmd.Stdout = s.env.Stdout
	cmd.Stderr = s.env.Stderr
	return exitStatus(ctx, cmd.Run())
}

// runCommand is like runInteractive, for a command that reads no input and does not wrap its own output.
func (s *setup) runCommand(ctx context.Context, args ...string) (int, error) {
	return exitStatus(ctx, s.runWrapped(s.program(ctx, s.env.Environ, s.self, args...)))
}

func exitStatus(ctx context.Context, err error) (int, error) {
	var exit *exec.ExitError
	switch {
	case ctx.Err() != nil:
		return 0, context.Cause(ctx)
	case errors.As(err, &exit):
		return exit.ExitCode(), nil
	}
	return 0, err
}

// runWrapped runs a program, and shows its output with the lines broken to fit the window.
func (s *setup) runWrapped(cmd *exec.Cmd) error {
	stdout := &wrappingWriter{screen: s.screen, out: s.env.Stdout}
	stderr := &wrappingWriter{screen: s.screen, out: s.env.Stderr}
	defer stdout.flush()
	defer stderr.flush()
	cmd.Stdout = stdout
	cmd.Stderr = stderr
	return cmd.Run()
}

// wrappingWriter buffers output, and writes each complete line wrapped to the width of the terminal.
type wrappingWriter struct {
	screen  *terminal.Screen
	out     io.Writer
	pending bytes.Buffer
}

func (f *wrappingWriter) Write(p []byte) (int, error) {
	for line := range bytes.Lines(p) {
		f.pending.Write(line)
		if bytes.HasSuffix(line, []byte("\n")) {
			f.flush()
		}
	}
	return len(p), nil
}

func (f *wrappingWriter) flush() {
	if f.pending.Len() > 0 {
		fmt.Fprintln(f.out, f.screen.Fit(strings.TrimSuffix(f.pending.String(), "\n")))
		f.pending.Reset()
	}
}

func (s *setup) program(ctx context.Context, environ []string, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...) //nolint:gosec // this program or a system tool, and no shell
	cmd.Env = environ
	cmd.WaitDelay = childGrace
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	return cmd
}

// await tries until an attempt succeeds or the time is up. Once the first attempts have failed, it says each
// new reason, so that a long wait shows what is missing.
func (s *setup) await(ctx context.Context, limit time.Duration, attempt func(context.Context) error) error {
	const (
		attemptLimit = 40 * time.Second
		quiet        = 3 * time.Second
		firstPause   = 20 * time.Millisecond
		longestPause = 3 * time.Second
	)
	reported := map[string]bool{}
	began := time.Now()
	for attempts := 1; ; attempts++ {
		limited, cancel := context.WithTimeout(ctx, attemptLimit)
		err := attempt(limited)
		cancel()
		if err == nil || time.Since(began) > limit {
			return err
		}
		if time.Since(began) > quiet && !reported[err.Error()] && ctx.Err() == nil {
			reported[err.Error()] = true
			s.screen.Note("Not yet: %v.", err)
		}
		if err := backoff.Sleep(ctx, backoff.After(attempts, firstPause, longestPause)); err != nil {
			return err
		}
	}
}
