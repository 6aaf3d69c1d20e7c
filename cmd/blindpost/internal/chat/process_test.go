package chat

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
)

// patience is how long a test waits for an output. Only tests that fail wait so long.
const patience = 30 * time.Second

// process is a command that runs in this process, with pipes as its input and output.
type process struct {
	t    *testing.T
	name string
	keys io.WriteCloser
	out  *transcript
	stop context.CancelFunc
	done chan struct{}
	code int
}

// start runs a command.
func start(t *testing.T, name string, run func(context.Context, cli.Env, []string) int, args ...string) *process {
	t.Helper()
	in, keys := io.Pipe()
	ctx, cancel := context.WithCancel(context.Background())
	p := &process{
		t: t, name: name, keys: keys, stop: cancel,
		out:  &transcript{changed: make(chan struct{})},
		done: make(chan struct{}),
	}
	go func() {
		defer close(p.done)
		// What is typed after the end goes nowhere, as with a shell's pipe.
		defer in.CloseWithError(errors.New("the command has ended"))
		p.code = run(ctx, cli.Env{Stdin: in, Stdout: p.out, Stderr: p.out}, args)
	}()
	t.Cleanup(func() {
		cancel()
		_ = keys.Close()
		<-p.done
		if t.Failed() {
			t.Logf("%s printed:\n%s", name, p.out.all())
		}
	})
	return p
}

// enter types a line.
func (p *process) enter(text string) {
	p.t.Helper()
	if _, err := io.WriteString(p.keys, text+"\n"); err != nil {
		p.t.Fatalf("%s takes no input: %v", p.name, err)
	}
}

// expect waits until a text is printed, behind what was expected before, and
// returns the line it is in.
func (p *process) expect(text string) string {
	p.t.Helper()
	timeout := time.After(patience)
	for {
		line, found, changed := p.out.find(text)
		if found {
			return line
		}
		select {
		case <-changed:
		case <-p.done:
			if line, found, _ := p.out.find(text); found {
				return line
			}
			p.t.Fatalf("%s has ended with %d and did not print %q", p.name, p.code, text)
		case <-timeout:
			p.t.Fatalf("%s does not print %q", p.name, text)
		}
	}
}

// hasPrinted is expect for a text that may have been printed before.
func (p *process) hasPrinted(text string) {
	p.t.Helper()
	seen := p.out.rewind(0)
	p.expect(text)
	p.out.rewind(seen)
}

// ends waits for the end and checks the exit status.
func (p *process) ends(status int) {
	p.t.Helper()
	select {
	case <-p.done:
	case <-time.After(patience):
		p.t.Fatalf("%s does not end", p.name)
	}
	if p.code != status {
		p.t.Fatalf("%s ended with %d, want %d", p.name, p.code, status)
	}
}

// printed checks how often a text was printed so far.
func (p *process) printed(times int, text string) {
	p.t.Helper()
	if n := strings.Count(p.out.all(), text); n != times {
		p.t.Errorf("%s has printed %q %d times, want %d", p.name, text, n, times)
	}
}

// hangUp ends the input.
func (p *process) hangUp() { _ = p.keys.Close() }

// transcript is all that a process has printed.
type transcript struct {
	mu      sync.Mutex
	text    string
	seen    int // up to where expect has looked
	changed chan struct{}
}

func (w *transcript) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.text += string(b)
	close(w.changed)
	w.changed = make(chan struct{})
	return len(b), nil
}

func (w *transcript) all() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.text
}

// rewind sets up to where expect has looked, and returns where that was.
func (w *transcript) rewind(to int) (from int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	from, w.seen = w.seen, to
	return from
}

// find looks for a text in whole lines.
func (w *transcript) find(text string) (line string, found bool, changed <-chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	i := strings.Index(w.text[w.seen:], text)
	if i < 0 {
		return "", false, w.changed
	}
	i += w.seen
	end := strings.IndexByte(w.text[i:], '\n')
	if end < 0 {
		return "", false, w.changed
	}
	begin := strings.LastIndexByte(w.text[:i], '\n') + 1
	w.seen = i + len(text)
	return w.text[begin : i+end], true, nil
}
