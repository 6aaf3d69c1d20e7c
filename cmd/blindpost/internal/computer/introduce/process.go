package introduce

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/terminal"
)

const (
	// startWait allows for a password or a touch of a security key.
	startWait = 3 * time.Minute
	// replyWait outlasts a pairing window and the phone's first connection.
	replyWait = 17 * time.Minute
	// endWait is how long a process may take to end after its input has.
	endWait = 5 * time.Second
	// maxDiagnostics is how much of the end of its standard error is kept, in bytes.
	maxDiagnostics = 4096
	// The exit statuses of a shell that finds no command, and of blindpost for an unknown command or flag.
	statusNotFound = 127
	statusMisuse   = 2
)

var errNotInstalled = errors.New("blindpost was not found there: install it, or name its path with --via")

// process is the host's end, as the introducer sees it.
type process struct {
	input io.WriteCloser
	// lines is closed when the process has ended. failure then says why.
	lines   chan string
	failure error
	stop    context.CancelFunc
}

// start runs the host's end, and waits for its greeting.
func start(ctx context.Context, e cli.Env, t Target) (*process, error) {
	words := t.command()
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	cmd := exec.CommandContext(running, words[0], words[1:]...) //nolint:gosec // the user has named it, and no shell reads it
	cmd.Env = e.ChildEnviron()
	var diagnostics tail
	output, written := io.Pipe()
	cmd.Stdout = written
	cmd.Stderr = &diagnostics
	cmd.WaitDelay = endWait
	input, err := cmd.StdinPipe()
	if err == nil {
		cmd.Cancel = input.Close // the host then closes its pairing window
		err = cmd.Start()
	}
	if err != nil {
		stop()
		return nil, err
	}
	p := &process{input: input, lines: make(chan string), stop: stop}
	go func() {
		_ = cmd.Wait() // the state has the status
		p.failure = explainEnd(cmd.ProcessState.ExitCode(), string(diagnostics))
		_ = written.Close()
	}()
	go p.readLines(output)
	if err := p.awaitGreeting(ctx); err != nil {
		p.close()
		return nil, err
	}
	return p, nil
}

func (p *process) readLines(output io.Reader) {
	defer close(p.lines)
	lines := bufio.NewScanner(output)
	lines.Buffer(nil, maxLine)
	for lines.Scan() {
		p.lines <- lines.Text()
	}
	p.stop()
	_, _ = io.Copy(io.Discard, output) // after a line that is too long
}

func (p *process) awaitGreeting(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, startWait, errors.New("it does not answer"))
	defer cancel()
	for {
		line, err := p.nextLine(ctx)
		if err != nil || line == greeting {
			return err
		}
	}
}

func (p *process) nextLine(ctx context.Context) (string, error) {
	select {
	case line, more := <-p.lines:
		if !more {
			return "", p.failure
		}
		return line, nil
	case <-ctx.Done():
		return "", context.Cause(ctx)
	}
}

// send ignores errors, because the next reply says why the process has ended.
func (p *process) send(r request) { _ = json.NewEncoder(p.input).Encode(r) }

// receive returns the next reply. After an error the process is of no more use.
func (p *process) receive(ctx context.Context) (r reply, _ error) {
	ctx, cancel := context.WithTimeoutCause(ctx, replyWait, errors.New("it does not answer"))
	defer cancel()
	line, err := p.nextLine(ctx)
	if err != nil {
		return r, err
	}
	if json.Unmarshal([]byte(line), &r) != nil {
		return reply{}, errors.New("its answer cannot be read")
	}
	return r, nil
}

// close returns when the process has ended.
func (p *process) close() {
	p.stop()
	for range p.lines { // only their end matters
	}
}

func explainEnd(status int, diagnostics string) error {
	lines := strings.Split(strings.TrimSpace(diagnostics), "\n")
	last := terminal.SanitizeLine(lines[len(lines)-1])
	lacksFlag := strings.Contains(diagnostics, "-ssh") || strings.Contains(diagnostics, `"pair"`)
	switch {
	case status == statusNotFound:
		return errNotInstalled
	case status == statusMisuse && lacksFlag:
		return errors.New("its blindpost is too old: upgrade it to v0.5.0 or later")
	case status == 0:
		return errors.New("it has ended early: the command must pass standard input on to blindpost, as `docker exec -i` does")
	}
	return errors.New(cmp.Or(last, fmt.Sprintf("it has ended with the status %d", status)))
}

// tail keeps the end of what is written to it.
type tail []byte

func (t *tail) Write(b []byte) (int, error) {
	*t = append(*t, b...)
	*t = (*t)[max(0, len(*t)-maxDiagnostics):]
	return len(b), nil
}
