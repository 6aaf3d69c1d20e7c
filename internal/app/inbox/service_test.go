package inbox_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/app/inbox"
)

// accepting is a transport whose relay takes everything. Its second phone can be removed.
type accepting struct {
	inbox.Transport
	removed atomic.Bool
}

func (a *accepting) Phones() []inbox.Key {
	if a.removed.Load() {
		return []inbox.Key{{1}}
	}
	return []inbox.Key{{1}, {2}}
}

func (*accepting) NewID() (string, error)               { return "the id", nil }
func (*accepting) Prepare(context.Context) error        { return nil }
func (*accepting) Send(context.Context, *inbox.Message) {}
func (*accepting) SetBusy(bool)                         {}
func (*accepting) Gather() func()                       { return func() {} }

func (*accepting) Submit(context.Context, *inbox.Message) func() inbox.Result {
	return func() inbox.Result { return inbox.Result{} }
}

// An answer must not count if its phone was removed, or its caller gave up, while it waited to be handled.
func TestAQueuedAnswer(t *testing.T) {
	for name, tt := range map[string]struct {
		meanwhile func(*accepting, context.CancelFunc)
		want      error
	}{
		"counts":                     {func(*accepting, context.CancelFunc) {}, nil},
		"of a removed phone":         {func(a *accepting, _ context.CancelFunc) { a.removed.Store(true) }, inbox.ErrUnanswered},
		"for a caller that has left": {func(_ *accepting, leave context.CancelFunc) { leave() }, inbox.ErrUnanswered},
	} {
		synctest.Test(t, func(t *testing.T) {
			transport := &accepting{}
			s := inbox.NewService(inbox.Config{}, transport)
			go s.Run(t.Context())
			s.Update(func(m *inbox.Machine, now time.Time) { m.Connected(now, inbox.Link{}) })
			ctx, leave := context.WithTimeout(t.Context(), time.Minute)
			defer leave()
			time.AfterFunc(time.Second, func() {
				tt.meanwhile(transport, leave)
				s.Update(func(m *inbox.Machine, now time.Time) {
					m.Receive(now, inbox.Payload{From: inbox.Key{2}, Kind: "approval_response", Body: []byte(`{"request_id":"the id","decision":"approved"}`)})
				})
			})
			a, err := s.Ask(ctx, must(inbox.FromPlain(inbox.PlainRequest{Text: "Deploy?"})))
			if !errors.Is(err, tt.want) || a.Yes != (tt.want == nil) {
				t.Errorf("%s: Ask = %+v, %v, want the error %v, and a yes only without one", name, a, err, tt.want)
			}
		})
	}
}

// slow is a transport whose live messages wait until it is released.
type slow struct {
	accepting
	release chan struct{}
	sent    atomic.Int64
}

func (s *slow) Send(context.Context, *inbox.Message) {
	<-s.release
	s.sent.Add(1)
}

func TestListsMergeBehindASlowTransport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		transport := &slow{release: make(chan struct{})}
		s := inbox.NewService(inbox.Config{}, transport)
		go s.Run(t.Context())
		s.Update(func(m *inbox.Machine, now time.Time) { m.Connected(now, inbox.Link{MessageLimit: 1 << 30}) })
		for range 100 {
			s.Update(func(m *inbox.Machine, now time.Time) {
				m.Receive(now, inbox.Payload{From: inbox.Key{1}, Kind: "inbox_request", Time: now, Live: true, Body: []byte(`{}`)})
			})
			time.Sleep(time.Second)
		}
		close(transport.release)
		synctest.Wait()
		if n := transport.sent.Load(); n != 9 {
			t.Errorf("%d lists were sent, want the 8 that were queued and one for all later requests", n)
		}
	})
}
