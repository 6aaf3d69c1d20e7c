package backend

import (
	"encoding/json"
	"fmt"
	"io"
	"sync"
	"time"
	"unicode/utf16"
	"unicode/utf8"

	"blindpost/internal/util/rawjson"
)

// maxUnwritten bounds the bytes of the responses that a program has not read.
const maxUnwritten = 64 << 20

var errNotRead = fmt.Errorf("the program must read its responses: over %d MiB of them are waiting", maxUnwritten>>20)

type response struct {
	Version string          `json:"jsonrpc"`
	ID      json.RawMessage `json:"id"`
	// Result is a pointer, because null is a result too.
	Result *any     `json:"result,omitempty"`
	Error  *failure `json:"error,omitempty"`
}

// output buffers the responses. A program may write many requests before it reads, and both would block on their full
// pipes if the child stopped reading meanwhile.
type output struct {
	w io.Writer
	// wake and result have a buffer of one. result gets that of run.
	wake   chan struct{}
	result chan error

	mu        sync.Mutex
	unwritten []byte
}

func newOutput(w io.Writer) *output {
	return &output{w: w, wake: make(chan struct{}, 1), result: make(chan error, 1)}
}

// write never blocks.
func (o *output) write(r response) error {
	line, err := encodeLine(r)
	if err != nil {
		return err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.unwritten) > maxUnwritten {
		return errNotRead
	}
	o.unwritten = append(o.unwritten, line...)
	select {
	case o.wake <- struct{}{}:
	default:
	}
	return nil
}

// run writes the responses until close, or until a write fails.
func (o *output) run() (err error) {
	defer func() { o.result <- err }()
	for range o.wake {
		o.mu.Lock()
		lines := o.unwritten
		o.unwritten = nil
		o.mu.Unlock()
		if len(lines) == 0 {
			continue
		}
		if _, err := o.w.Write(lines); err != nil {
			return fmt.Errorf("failed to write a response: %w", err)
		}
	}
	return nil
}

// close waits until the responses are written. A program that has not read them after patience does not want them. No
// write may follow close.
func (o *output) close(patience time.Duration) error {
	close(o.wake)
	select {
	case err := <-o.result:
		return err
	case <-time.After(patience):
		return nil
	}
}

// encodeLine writes only ASCII. A program may decode its pipe by the locale, and Node also ends a line at U+2028.
func encodeLine(r response) ([]byte, error) {
	doc, err := rawjson.Marshal(r)
	if err != nil {
		return nil, fmt.Errorf("failed to encode a response: %w", err)
	}
	line := make([]byte, 0, len(doc)+1)
	for _, c := range string(doc) + "\n" {
		if c < utf8.RuneSelf {
			line = append(line, byte(c))
			continue
		}
		// JSON has other characters only within strings.
		for _, unit := range utf16.AppendRune(nil, c) {
			line = fmt.Appendf(line, `\u%04x`, unit)
		}
	}
	return line, nil
}
