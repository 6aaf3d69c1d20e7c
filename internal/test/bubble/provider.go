package bubble

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing/synctest"
	"time"

	"blindpost/shared/push"
)

// Provider is a mock push provider that records the pushes.
type Provider struct {
	Delay atomic.Int64 // how long an answer takes

	mu     sync.Mutex
	pushes []SentPush
	fail   []error // answers to the next pushes
	answer func(push.Notification) error
}

// SentPush is a push, and how it was answered.
type SentPush struct {
	push.Notification
	At  time.Time
	Err error
}

var _ push.Sender = (*Provider)(nil)

// Send implements push.Sender.
func (p *Provider) Send(_ context.Context, n push.Notification) error {
	time.Sleep(time.Duration(p.Delay.Load()))
	p.mu.Lock()
	defer p.mu.Unlock()
	n.Payload = bytes.Clone(n.Payload)
	s := SentPush{Notification: n, At: time.Now()}
	switch {
	case len(p.fail) > 0:
		s.Err = p.fail[0]
		p.fail = p.fail[1:]
	case p.answer != nil:
		s.Err = p.answer(n)
	}
	p.pushes = append(p.pushes, s)
	return s.Err
}

// FailNext makes the next pushes fail.
func (p *Provider) FailNext(errs ...error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fail = append(p.fail, errs...)
}

// Answer makes f answer the pushes.
func (p *Provider) Answer(f func(push.Notification) error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.answer = f
}

// Take returns the pushes since it was called last.
func (p *Provider) Take() []SentPush {
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	got := p.pushes
	p.pushes = nil
	return got
}

// ErrProvider is what a broken provider answers.
var ErrProvider = errors.New("the provider is out of order")
