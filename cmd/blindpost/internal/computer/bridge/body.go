package bridge

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"blindpost/cmd/blindpost/internal/computer/readable"
)

const (
	// maxJSONBytes bounds a body that has to be parsed, and therefore held whole.
	maxJSONBytes = 8 << 20
	// startBytes is how much of a body decides whether it is text. A shorter body needs no share of the memory budget.
	startBytes = 64 << 10
	// textBytes is how much a [readable.Stream] holds of a text of any length.
	textBytes = 4 << 20
	// budgetBytes is how much the longer bodies hold together. It leaves room for the largest beside a slow one.
	budgetBytes = 2 * maxJSONBytes
	// stepBytes is how much of a body must come within requestTime.
	stepBytes = 1 << 20
)

var (
	errIncomplete = refuse(http.StatusBadRequest*100, "the body is incomplete")
	errLongJSON   = refuse(codeTooLarge, fmt.Sprintf("JSON must be at most %d MiB; send a longer text as the body of POST /TOPIC", maxJSONBytes>>20))
)

// budget bounds the memory that all requests take for their bodies.
type budget struct {
	bytes *semaphore.Weighted
	// parsing is held while a long body is parsed, which takes several times its size but never waits for a sender.
	parsing sync.Mutex
}

func newBudget() *budget { return &budget{bytes: semaphore.NewWeighted(budgetBytes)} }

// body reads the body of one request within the budget, and moves the connection's deadlines as it does.
type body struct {
	request    *http.Request
	connection *http.ResponseController
	budget     *budget
	// uploads is nil without --pictures.
	uploads *uploads
	// held and isParsing say what it has taken of the budget.
	held      int64
	isParsing bool
	// inStep counts the bytes since the deadlines were set, and total all that were read.
	inStep int
	total  int64
}

func (b *body) Read(p []byte) (int, error) {
	if b.inStep >= stepBytes {
		b.beginStep()
	}
	n, err := b.request.Body.Read(p)
	b.inStep += n
	b.total += int64(n)
	return n, err
}

func (b *body) beginStep() {
	b.inStep = 0
	b.setDeadlines(time.Now().Add(requestTime), time.Now().Add(2*requestTime))
}

// setDeadlines can only fail on a connection that has ended, which the next read reports.
func (b *body) setDeadlines(read, write time.Time) {
	_ = b.connection.SetReadDeadline(read)
	_ = b.connection.SetWriteDeadline(write)
}

func (b *body) readStart() ([]byte, error) { return io.ReadAll(io.LimitReader(b, startBytes)) }

// reserveMemory waits until the budget has room for the body, or for most bytes if that is less. The wait ignores the
// request's context, because a complete request is delivered even if its sender has disconnected.
func (b *body) reserveMemory(most int64) {
	b.held = most
	if length := b.request.ContentLength; length > 0 {
		b.held = min(most, length)
	}
	b.setDeadlines(time.Time{}, time.Time{})
	_ = b.budget.bytes.Acquire(context.Background(), b.held) // it fails only with its context
	b.beginStep()
}

func (b *body) beginParsing() {
	b.budget.parsing.Lock()
	b.isParsing = true
}

// release gives back what the body has taken of the budget.
func (b *body) release() {
	if b.isParsing {
		b.budget.parsing.Unlock()
	}
	b.budget.bytes.Release(b.held)
	b.isParsing = false
	b.held = 0
}

// discard reads the rest, because many senders look at the answer only when they have written everything.
func (b *body) discard() {
	b.release()
	_, _ = io.Copy(io.Discard, b)
}

// readText returns the ends of a body of any length, whose start has been read.
func (b *body) readText(start []byte) (*readable.Stream, error) {
	stream := new(readable.Stream)
	_, _ = stream.Write(start) // it takes everything
	if len(start) < startBytes {
		return stream, nil
	}
	b.reserveMemory(textBytes)
	if _, err := io.Copy(stream, b); err != nil {
		return nil, err
	}
	b.beginParsing()
	return stream, nil
}

// readJSON returns the whole body.
func (b *body) readJSON() ([]byte, *refusal) {
	if b.request.ContentLength > maxJSONBytes {
		if b.request.Header.Get("Expect") == "" { // otherwise the sender waits to be asked for the body
			b.discard()
		}
		return nil, errLongJSON
	}
	start, err := b.readStart()
	if err != nil {
		return nil, errIncomplete
	}
	if len(start) < startBytes {
		return start, nil
	}
	b.reserveMemory(maxJSONBytes)
	data := bytes.NewBuffer(make([]byte, 0, b.held+2*bytes.MinRead)) // with this room to spare it never grows
	n, err := data.ReadFrom(io.LimitReader(io.MultiReader(bytes.NewReader(start), b), maxJSONBytes+1))
	switch {
	case err != nil:
		return nil, errIncomplete
	case n > maxJSONBytes:
		b.discard()
		return nil, errLongJSON
	}
	b.beginParsing()
	return data.Bytes(), nil
}
