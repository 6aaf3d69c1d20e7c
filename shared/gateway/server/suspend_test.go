package server

import (
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gobwas/ws"

	"blindpost/shared/gateway"
	"blindpost/shared/proof/gatewaytest"
)

// sleeper makes a server that can be stopped, or its machine: then time passes, and none of
// its timers runs. The caller has opened no connection yet.
func sleeper(s *Server) (stop func(time.Duration)) {
	var slept atomic.Int64
	clock := s.clock
	s.clock = func() time.Duration { return clock() + time.Duration(slept.Load()) }
	return func(d time.Duration) {
		synctest.Wait()
		slept.Add(int64(d))
	}
}

// TestStoppedProcess: nobody is silent because the server was stopped. A peer that does not answer
// after the resume is.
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
				sleepOn := sleeper(s)
				healthy, dead := dial(), dial()
				ids := rec.WaitConnects(t, 2)
				go healthy.closedAnyhow()
				go func() { _, _ = io.Copy(io.Discard, dead.Conn) }()
				time.Sleep(20 * time.Second)
				sleepOn(stop)
				resumed := time.Now()
				time.Sleep(10 * time.Minute)
				if s.Gone(ids[0]) {
					t.Error("closed the peer that answers")
				}
				e := rec.WaitDisconnect(t, ids[1])
				if d := e.At.Sub(resumed); e.Reason != "idle" || d < 120*time.Second || d > 127*time.Second {
					t.Errorf("the peer that does not answer: %q after %v", e.Reason, d)
				}
			})
		})
	}
}

// TestStoppedWhileAPingIsUnderWay: the phone behind the ping is not silent since then.
func TestStoppedWhileAPingIsUnderWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rec := gatewaytest.NewRecorder()
		s, dial := bubble(t, rec)
		sleepOn := sleeper(s)
		p := dial()
		id := rec.WaitConnects(t, 1)[0]
		if _, err := s.Post(t.Context(), id, gateway.Message{Data: []byte("x"), Mark: 1}); err != nil {
			t.Fatal(err)
		}
		p.want(ws.OpBinary, "x")
		p.wantPing()
		time.Sleep(3 * time.Second)
		sleepOn(time.Hour)
		silent := func() time.Duration {
			stat, err := s.Stat(t.Context(), id)
			if err != nil || stat.Unanswered.IsZero() {
				t.Fatalf("%v, %v", stat, err)
			}
			return s.at(s.now()).Sub(stat.Unanswered)
		}
		if d := silent(); d != 0 {
			t.Errorf("at the resume silent for %v", d)
		}
		time.Sleep(10 * time.Second)
		if d := silent(); d < 8*time.Second || d > 10*time.Second {
			t.Errorf("10 s after the resume silent for %v", d)
		}
	})
}

// TestStoppedPipe: a pipe is not idle because the server was stopped.
func TestStoppedPipe(t *testing.T) {
	pipeStory(t, func(p *pipeStage) {
		sleepOn := sleeper(p.s)
		a, b := p.pair("1")
		go a.closedAnyhow()
		time.Sleep(20 * time.Second)
		sleepOn(time.Hour)
		time.AfterFunc(110*time.Second, func() { a.send(binaryMsg("x")) })
		for {
			op, data, err := b.next()
			if op == ws.OpPing {
				b.send(clientPong(data))
				continue
			}
			if op != ws.OpBinary || string(data) != "x" {
				p.Errorf("got %#x %q, %v", op, data, err)
			}
			return
		}
	})
}

// TestIdleServerTicksSlowly: the wheel skips ticks only while no confirmation is owed, so a short stop still counts then.
func TestIdleServerTicksSlowly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rec := gatewaytest.NewRecorder()
		s, dial := bubble(t, rec)
		sleepOn := sleeper(s)
		p := dial()
		id := rec.WaitConnects(t, 1)[0]
		ticks := map[int64]bool{}
		for range 21 {
			time.Sleep(tick)
			synctest.Wait()
			ticks[s.suspendDetector.due.Load()] = true
		}
		if len(ticks) > 5 {
			t.Errorf("%d ticks in 21 idle seconds", len(ticks))
		}
		if _, err := s.Post(t.Context(), id, gateway.Message{Data: []byte("x"), Mark: 1}); err != nil {
			t.Fatal(err)
		}
		p.want(ws.OpBinary, "x")
		p.wantPing()
		time.Sleep(tick)
		sleepOn(4 * time.Second)
		if stat, err := s.Stat(t.Context(), id); err != nil || !stat.Unanswered.Equal(s.at(s.now())) {
			t.Errorf("after a stop of 4 s the peer is silent for %v: %v", s.at(s.now()).Sub(stat.Unanswered), err)
		}
	})
}
