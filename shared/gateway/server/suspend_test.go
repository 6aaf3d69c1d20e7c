package server

import (
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gobwas/ws"

	"blindpost/internal/test/contract/gatewaytest"
	"blindpost/shared/gateway"
)

// suspender returns a function that simulates suspending the server's process or machine: its clock
// advances, but no timer fires. Call it before opening any connection.
func suspender(s *Server) (stop func(time.Duration)) {
	var slept atomic.Int64
	clock := s.clock
	s.clock = func() time.Duration { return clock() + time.Duration(slept.Load()) }
	return func(d time.Duration) {
		synctest.Wait()
		slept.Add(int64(d))
	}
}

// Time during which the server was suspended does not count as a peer's silence. A peer that does
// not answer afterwards is still closed.
func TestStoppedProcess(t *testing.T) {
	for name, stop := range map[string]time.Duration{
		"just longer than the idle timeout": 121 * time.Second,
		"an hour":                           time.Hour,
		"five days":                         120 * time.Hour,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				rec := gatewaytest.NewRecorder()
				s, dial := bubble(t, rec)
				suspend := suspender(s)
				healthy, dead := dial(), dial()
				ids := rec.WaitConnects(t, 2)
				go healthy.pongUntilClose()
				go func() { _, _ = io.Copy(io.Discard, dead.Conn) }()
				time.Sleep(20 * time.Second)
				suspend(stop)
				resumed := time.Now()
				time.Sleep(10 * time.Minute)
				if s.Gone(ids[0]) {
					t.Error("closed the peer that answers")
				}
				e := rec.WaitDisconnect(t, ids[1])
				if d := e.At.Sub(resumed); e.Reason != "idle" || d < 120*time.Second || d > 127*time.Second {
					t.Errorf("the peer that does not answer: %q after %v, want idle after 120s to 127s", e.Reason, d)
				}
			})
		})
	}
}

// Time during which the server was suspended does not count towards an unanswered ping.
func TestStoppedWhileAPingIsUnderWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rec := gatewaytest.NewRecorder()
		s, dial := bubble(t, rec)
		suspend := suspender(s)
		p := dial()
		id := rec.WaitConnects(t, 1)[0]
		if _, err := s.Post(t.Context(), id, gateway.Message{Data: []byte("x"), Mark: 1}); err != nil {
			t.Fatal(err)
		}
		p.want(ws.OpBinary, "x")
		p.wantPing()
		time.Sleep(3 * time.Second)
		suspend(time.Hour)
		silent := func() time.Duration {
			stat, err := s.Stat(t.Context(), id)
			if err != nil || stat.WaitingSince.IsZero() {
				t.Fatalf("Stat = %v, %v, want an unanswered ping", stat, err)
			}
			return s.at(s.now()).Sub(stat.WaitingSince)
		}
		if d := silent(); d != 0 {
			t.Errorf("at the resume silent for %v, want 0", d)
		}
		time.Sleep(10 * time.Second)
		if d := silent(); d < 8*time.Second || d > 10*time.Second {
			t.Errorf("10 s after the resume silent for %v, want 8s to 10s", d)
		}
	})
}

// Time during which the server was suspended does not count towards a pipe's idle timeout.
func TestStoppedPipe(t *testing.T) {
	withPipeRig(t, func(p *pipeRig) {
		suspend := suspender(p.s)
		a, b := p.pair("1")
		go a.pongUntilClose()
		time.Sleep(20 * time.Second)
		suspend(time.Hour)
		time.AfterFunc(110*time.Second, func() { a.send(binaryMsg("x")) })
		for {
			op, data, err := b.next()
			if op == ws.OpPing {
				b.send(clientPong(data))
				continue
			}
			if op != ws.OpBinary || string(data) != "x" {
				p.Errorf("got %#x %q, %v, want the binary message x", op, data, err)
			}
			return
		}
	})
}

// The timer wheel skips ticks only while no confirmation is pending, so it still detects a short
// suspension when one is.
func TestIdleServerTicksSlowly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rec := gatewaytest.NewRecorder()
		s, dial := bubble(t, rec)
		suspend := suspender(s)
		p := dial()
		id := rec.WaitConnects(t, 1)[0]
		ticks := map[int64]bool{}
		for range 21 {
			time.Sleep(tick)
			synctest.Wait()
			ticks[s.suspendDetector.due.Load()] = true
		}
		if len(ticks) > 5 {
			t.Errorf("%d ticks in 21 idle seconds, want at most 5", len(ticks))
		}
		if _, err := s.Post(t.Context(), id, gateway.Message{Data: []byte("x"), Mark: 1}); err != nil {
			t.Fatal(err)
		}
		p.want(ws.OpBinary, "x")
		p.wantPing()
		time.Sleep(tick)
		suspend(4 * time.Second)
		if stat, err := s.Stat(t.Context(), id); err != nil || !stat.WaitingSince.Equal(s.at(s.now())) {
			t.Errorf("after a stop of 4 s the peer is silent for %v: %v, want 0", s.at(s.now()).Sub(stat.WaitingSince), err)
		}
	})
}
