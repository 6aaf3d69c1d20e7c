package process

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/internal/app/inbox"
)

// unconnected is the transport of a computer with one phone, and without a connection.
type unconnected struct{ inbox.Transport }

func (unconnected) Phones() []inbox.Key           { return []inbox.Key{{1}} }
func (unconnected) NewID() (string, error)        { return "id", nil }
func (unconnected) Prepare(context.Context) error { return nil }
func (unconnected) SetBusy(bool)                  {}

// flushOnce returns the outbox that a flush reports, and how long the process has tried to send it.
func (s *server) flushOnce(t *testing.T) (*ipc.Outbox, time.Duration) {
	near, far := net.Pipe()
	defer near.Close() // the decoder may leave the line end unread
	began := time.Now()
	go s.flush(caller{conn: far}, new(ipc.FlushCall))
	var r ipc.Reply
	if err := json.NewDecoder(near).Decode(&r); err != nil || !r.Done {
		t.Fatalf("flush replies %+v, %v, want a result", r, err)
	}
	return r.Outbox, time.Since(began)
}

func TestFlushesAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		service := inbox.NewService(inbox.Config{}, unconnected{})
		service.Keep(inbox.Snapshot{}, func(inbox.Snapshot) error { return nil })
		s := &server{ctx: t.Context(), flushes: newFlushLimiter(), session: &session{inbox: service}}
		defer s.tasks.Wait()
		for range 20 {
			s.flushOnce(t) // with an empty outbox it does not count
		}
		if isQueued, err := service.Queue(t.Context(), inbox.Notification{Body: "text"}, inbox.Options{}); !isQueued {
			t.Fatalf("Queue = false, %v, want true", err)
		}
		for i := range 10 {
			if left, took := s.flushOnce(t); left == nil || left.Waiting != 1 || took != flushTime {
				t.Fatalf("flush %d reports %+v after %v, want 1 notification after %v", i+1, left, took, flushTime)
			}
		}
		if left, took := s.flushOnce(t); left != nil || took != 0 {
			t.Errorf("the eleventh flush reports %+v after %v, want no attempt and no report", left, took)
		}
		s.link.attemptEnded(net.ErrClosed)
		if left, took := s.flushOnce(t); left == nil || left.Waiting != 1 || took != 0 {
			t.Errorf("in an outage, the twelfth flush reports %+v after %v, want 1 notification at once", left, took)
		}
		time.Sleep(time.Hour)
		for _, want := range []time.Duration{flushTime, 0} {
			if _, took := s.flushOnce(t); took != want {
				t.Errorf("an hour later, a flush takes %v, want %v", took, want)
			}
		}
	})
}

// forgetful is the transport to a relay that does not know the phone.
type forgetful struct{ unconnected }

func (forgetful) Gather() func()                       { return func() {} }
func (forgetful) Send(context.Context, *inbox.Message) {}
func (forgetful) Submit(context.Context, *inbox.Message) func() inbox.Result {
	return func() inbox.Result { return inbox.Result{Err: errors.New("not found"), NotFound: true} }
}

func TestAFlushDoesNotWaitForARefusedPhone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		service := inbox.NewService(inbox.Config{}, forgetful{})
		service.Keep(inbox.Snapshot{}, func(inbox.Snapshot) error { return nil })
		s := &server{ctx: t.Context(), flushes: newFlushLimiter(), session: &session{inbox: service}}
		t.Cleanup(s.tasks.Wait)
		s.tasks.Go(func() { service.Run(t.Context()) })
		service.Update(func(m *inbox.Machine, now time.Time) { m.Connected(now, inbox.Link{}) })
		if isQueued, err := service.Queue(t.Context(), inbox.Notification{Body: "text"}, inbox.Options{}); !isQueued {
			t.Fatalf("Queue = false, %v, want true", err)
		}
		if left, took := s.flushOnce(t); left == nil || left.Waiting != 1 || took > pollOutlook {
			t.Errorf("flush reports %+v after %v, want 1 notification at once", left, took)
		}
	})
}
