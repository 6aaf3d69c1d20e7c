// Package transcript collects what a program or a logger writes, so that a test can read it or wait for a line.
package transcript

import (
	"bytes"
	"fmt"
	"sync"
	"time"
)

// Log is a buffer that can be read while it is written. Its zero value is empty.
type Log struct {
	mu      sync.Mutex
	buf     bytes.Buffer
	changed chan struct{} // closed by the next write; nil while nobody waits
}

// Write implements io.Writer.
func (l *Log) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.changed != nil {
		close(l.changed)
		l.changed = nil
	}
	return l.buf.Write(p)
}

// Bytes returns a copy.
func (l *Log) Bytes() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	return bytes.Clone(l.buf.Bytes())
}

// String is the same as text.
func (l *Log) String() string { return string(l.Bytes()) }

// Take returns what was written since it was called last, and forgets it.
func (l *Log) Take() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	b := bytes.Clone(l.buf.Bytes())
	l.buf.Reset()
	return b
}

// Await waits for a whole line that has text at or behind the offset from. It returns the line, and the offset
// behind the text. It fails when patience is over, or when ended is closed and the line is not there.
func (l *Log) Await(text string, from int, ended <-chan struct{}, patience time.Duration) (line string, next int, _ error) {
	timeout := time.NewTimer(patience)
	defer timeout.Stop()
	for over := false; ; {
		line, next, changed := l.find(text, from)
		if changed == nil {
			return line, next, nil
		}
		if over {
			return "", from, fmt.Errorf("it has ended without printing %q", text)
		}
		select {
		case <-changed:
		case <-ended:
			over = true
		case <-timeout.C:
			return "", from, fmt.Errorf("it has not printed %q within %v", text, patience)
		}
	}
}

// find returns a channel to wait on if the line is not there yet.
func (l *Log) find(text string, from int) (line string, next int, changed <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := l.buf.Bytes()
	from = min(from, len(all))
	if i := bytes.Index(all[from:], []byte(text)); i >= 0 {
		i += from
		if end := bytes.IndexByte(all[i:], '\n'); end >= 0 {
			return string(all[bytes.LastIndexByte(all[:i], '\n')+1 : i+end]), i + len(text), nil
		}
	}
	if l.changed == nil {
		l.changed = make(chan struct{})
	}
	return "", from, l.changed
}
