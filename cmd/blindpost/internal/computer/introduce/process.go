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
	// loginWait allows for a password or a touch of a security key.
	loginWait = 3 * time.Minute
	// replyWait is how long a host may be silent when no person has to act.
	replyWait = 30 * time.Second
	// pairingWait is added to replyWait when a host waits for a phone. It covers the ten minutes of the pairing window,
	// and the five that a host then gives the phone to connect.
	pairingWait = 15 * time.Minute
	// endWait is how long a process may take to end after its input is closed.
	endWait = 5 * time.Second
	// maxDiagnostics is how much of the end of a process's output is kept, in bytes.
	maxDiagnostics = 4096
	// The exit statuses of a POSIX shell that finds no command, of blindpost for an unknown command or flag, and of ssh
	// for its own errors.
	statusNotFound = 127
	statusMisuse   = 2
	statusSSH      = 255
)

var (
	errNotInstalled = errors.New("blindpost was not found there: install it, or name its path with --via")
	errSilent       = errors.New("it does not answer")
	errOldHost      = errors.New("its blindpost is too old: upgrade it")
	errUnreadable   = errors.New("its answer cannot be read")
	errHasTerminal  = errors.New("the command runs blindpost in a terminal, which echoes the requests: " +
		"give ssh -T, which overrides RequestTTY, or leave out -t")
)

// process is the command, usually ssh, that runs `blindpost pair` on another computer. Requests and replies are lines
// of JSON on its standard input and output.
type process struct {
	input io.WriteCloser
	// lines is closed when the process has ended. failure then says why.
	lines   chan string
	failure error
	stop    context.CancelFunc
}

// startProcess runs the host's end, and waits for its greeting.
func startProcess(ctx context.Context, e cli.Env, t Target) (*process, error) {
	words := t.command()
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	cmd := exec.CommandContext(running, words[0], words[1:]...) //nolint:gosec // the user has named it, and no shell reads it
	cmd.Env = e.ChildEnviron()
	printed := tail{limit: maxDiagnostics}
	diagnostics := tail{limit: maxDiagnostics}
	output, written := io.Pipe()
	cmd.Stdout = io.MultiWriter(&printed, written)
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
		_ = cmd.Wait() // ProcessState has the exit status
		p.failure = explainEnd(cmd.ProcessState.ExitCode(), printed.String(), diagnostics.String())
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
	ctx, cancel := context.WithTimeoutCause(ctx, loginWait, errSilent)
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

// send writes a request in the background, because a frozen host does not read. It ignores errors, because the next
// call of receive says why the process has ended.
func (p *process) send(r request) {
	go func() { _ = json.NewEncoder(p.input).Encode(r) }()
}

// receive returns the next reply, or errSilent if none comes in time.
func (p *process) receive(ctx context.Context, wait time.Duration) (r reply, _ error) {
	ctx, cancel := context.WithTimeoutCause(ctx, wait, errSilent)
	defer cancel()
	line, err := p.nextLine(ctx)
	if err != nil {
		return r, err
	}
	if strings.HasPrefix(line, `{"Join":`) || strings.HasPrefix(line, `{"List":`) {
		return r, errHasTerminal
	}
	if json.Unmarshal([]byte(line), &r) != nil {
		return reply{}, errUnreadable
	}
	return r, nil
}

// close ends the process, and waits for that.
func (p *process) close() {
	p.stop()
	for range p.lines { // only their end matters
	}
}

// explainEnd says why a host's process has ended, from its exit status and the end of its output.
func explainEnd(status int, stdout, stderr string) error {
	last := lastLine(stderr)
	lacksFlag := strings.Contains(stderr, "-ssh") || strings.Contains(stderr, `"pair"`)
	// csh and tcsh exit with 1 after "blindpost: Command not found.", which they translate.
	isNotFoundByCsh := status == 1 && strings.Contains(last, "blindpost: ") && strings.HasSuffix(last, ".")
	hasStarted := strings.Contains(stdout, greeting) || strings.HasPrefix(lastLine(stdout), "{") || strings.HasPrefix(last, "blindpost")
	switch {
	case status == statusNotFound || isNotFoundByCsh:
		return errNotInstalled
	case status == statusMisuse && lacksFlag:
		return errOldHost
	case status == 0:
		return errors.New("the command exited early: the command must pass standard input on to blindpost, as `docker exec -i` does")
	case strings.Contains(stdout+stderr, "account is currently not available"):
		return errors.New("the account has the shell nologin, and cannot run commands: " +
			"log in with another one, as in --via 'ssh HOST sudo -u ACCOUNT blindpost'")
	case status == statusSSH || hasStarted:
		return errors.New(cmp.Or(last, fmt.Sprintf("the command exited with status %d", status)))
	}
	// The output may be only a banner, so it is not presented as the cause.
	text := fmt.Sprintf("the command exited with status %d before blindpost started: check the command, and that the account has a shell", status)
	if output := strings.TrimSpace(last + " " + lastLine(stdout)); output != "" {
		text += ". Its last output was: " + output
	}
	return errors.New(text)
}

func lastLine(output string) string {
	output = strings.TrimSpace(output)
	return terminal.SanitizeLine(output[strings.LastIndex(output, "\n")+1:])
}

// tail keeps the last limit bytes that are written to it.
type tail struct {
	limit int
	kept  []byte
}

func (t *tail) Write(b []byte) (int, error) {
	t.kept = append(t.kept, b...)
	t.kept = t.kept[max(0, len(t.kept)-t.limit):]
	return len(b), nil
}

func (t *tail) String() string { return string(t.kept) }
