package skald

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/shared/dialect/skald/skaldpb"
)

// While a caller waits, a link counts as dead after 7 s. But at 16 kbit/s the first record of TLS with a large message
// takes 9 s, and would do so on every new connection.
func TestAWaitingCallerAllowsForTheFirstRecordOfTheMailbox(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPipeRelay(t)
		const late = urgentPongTimeout + 900*time.Millisecond // after 5 s the relay's library would give up the pong
		r.misbehave(hooks{pinged: func() { time.Sleep(late) }})
		a := r.agent(t, nil)
		a.setUrgent(true)
		next[Connected](t, a.recorder)
		began := time.Now()
		e := next[Disconnected](t, a.recorder)
		// The first pong comes in time, and the second does not.
		if took, want := time.Since(began), 2*urgentKeepAlive+late+urgentPongTimeout; took != want || !errors.Is(e.Err, ErrSilent) {
			t.Errorf("the connection has ended after %v with %v, want %v and ErrSilent", took, e.Err, want)
		}
		a.stop()
		time.Sleep(late) // lets the relay's sleeping goroutine end
	})
}

// A gateway has lost a command, while the device sends a reading of 4 kB each second over a fast link.
func TestUploadsDoNotHideAMissingMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLink(t.Context(), nil, &wire{}, nil)
		defer l.fail(nil)
		if err := l.deliver(&skaldpb.RelayFrame{Delivery: &skaldpb.Delivery{Number: 2, After: 1}}); err != nil {
			t.Fatal(err)
		}
		for range gapTimeout / time.Second {
			l.w.transfers.beginWrite(4000)
			l.w.transfers.endWrite()
			l.w.transfers.confirm(l.w.transfers.position())
			time.Sleep(time.Second)
		}
		synctest.Wait()
		if err := context.Cause(l.ctx); !errors.Is(err, errGap) {
			t.Errorf("after %v the connection has the error %v, want %v", gapTimeout, err, errGap)
		}
	})
}

func TestAMissingMessageMayBeALongDownload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLink(t.Context(), nil, &wire{}, nil)
		defer l.fail(nil)
		if err := l.deliver(&skaldpb.RelayFrame{Delivery: &skaldpb.Delivery{Number: 2, After: 1}}); err != nil {
			t.Fatal(err)
		}
		for range 5 {
			time.Sleep(recordTime)
			l.w.transfers.readPart()
		}
		lastPart := time.Now()
		<-l.ctx.Done()
		if took, want := time.Since(lastPart), recordTime+gapTimeout; took != want {
			t.Errorf("the connection has ended %v after the last part, want %v", took, want)
		}
	})
}

// The pong and the results arrive together, and the goroutine that has pinged is the second to run.
func TestALatePongDoesNotReopenAConfirmedUpload(t *testing.T) {
	var upload transfers
	pinged := upload.position()
	upload.beginWrite(64_000)
	upload.endWrite()
	upload.confirm(upload.position())
	upload.confirm(pinged)
	if delay := upload.delay(); delay > 0 {
		t.Errorf("timeouts are delayed by %v, want no delay", delay)
	}
}
