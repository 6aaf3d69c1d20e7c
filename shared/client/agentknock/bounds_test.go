package agentknock

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"
)

// inMemory is a relay that works inside a synctest bubble. serve gets each connection before its upgrade.
func inMemory(serve func(net.Conn)) *Relay {
	return &Relay{URL: "ws://localhost", DialContext: func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		go func() {
			defer far.Close()
			serve(far)
		}()
		return near, nil
	}}
}

func upgrade(c net.Conn) { _, _ = ws.Upgrade(c) }

func say(c net.Conn, f Frame) error { return wsutil.WriteServerText(c, f.Encode()) }

func discard(c net.Conn) { _, _ = io.Copy(io.Discard, c) }

func nthID(n int) string { return fmt.Sprintf("01K2EP16NW%016d", n) }

// redials runs a device for ten minutes, and returns the times between its connections.
func redials(t *testing.T, serve func(net.Conn)) (gaps []time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var last time.Time
		k := NewDevice(inMemory(func(c net.Conn) {
			mu.Lock()
			if !last.IsZero() {
				gaps = append(gaps, time.Since(last))
			}
			last = time.Now()
			mu.Unlock()
			serve(c)
		}), time.Now()).Start(t.Context(), DeskOptions{})
		time.Sleep(10 * time.Minute)
		k.Stop()
		time.Sleep(time.Minute) // for serve to return
	})
	return gaps
}

func TestRedialsBackOffWithJitter(t *testing.T) {
	for name, serve := range map[string]func(net.Conn){
		"no upgrade":         func(net.Conn) {},
		"ends after upgrade": func(c net.Conn) { upgrade(c); _ = say(c, caughtUp()) },
	} {
		gaps := redials(t, serve)
		distinct := map[time.Duration]bool{}
		for i, gap := range gaps {
			if least := min(50*time.Millisecond<<min(i, 20), 30*time.Second); gap < least || gap > least*3/2 {
				t.Fatalf("%s: pause %d is %v, want %v and up to half as much more", name, i, gap, least)
			}
			distinct[gap] = true
		}
		if len(distinct) < 15 { // without jitter there are 11
			t.Errorf("%s: the pauses are %v, want at least 15 distinct ones", name, gaps)
		}
	}
}

// Eight dials fail, and the ninth connection lasts 20 s. The next pause must be the initial 50 ms plus jitter.
func TestBackOffRestartsAfterAWorkingConnection(t *testing.T) {
	var n atomic.Int64
	gaps := redials(t, func(c net.Conn) {
		if n.Add(1) == 9 {
			upgrade(c)
			time.Sleep(20 * time.Second)
		}
	})
	if pause := gaps[8] - 20*time.Second; pause > 75*time.Millisecond {
		t.Errorf("the pause is %v, want at most 75ms", pause)
	}
}

func TestDialGivesUpOnASilentRelay(t *testing.T) {
	if gaps := redials(t, discard); len(gaps) == 0 {
		t.Error("the device did not redial a silent relay within ten minutes, want a dial timeout")
	}
}

func TestStopDoesNotWaitForARelayThatDoesNotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := NewDevice(inMemory(func(c net.Conn) {
			upgrade(c)
			_ = say(c, messageOf(Request))
			time.Sleep(time.Hour)
		}), time.Now()).Start(t.Context(), DeskOptions{})
		synctest.Wait()
		start := time.Now()
		k.Stop()
		if d := time.Since(start); d > 10*time.Second {
			t.Errorf("Stop took %v, want at most 10s", d)
		}
		time.Sleep(time.Hour)
	})
}

func TestHugeMessageIsNotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var taken atomic.Int64
		k := NewDevice(inMemory(func(c net.Conn) {
			upgrade(c)
			go discard(c)
			n, _ := c.Write(ws.MustCompileFrame(ws.NewTextFrame(make([]byte, 4<<20))))
			taken.Add(int64(n))
		}), time.Now()).Start(t.Context(), DeskOptions{})
		<-k.Done()
		synctest.Wait()
		if _, ok := errors.AsType[*Fault](k.Err()); !ok || taken.Load() > 2<<20 {
			t.Errorf("the device read %d bytes and ended with %v, want at most 2 MiB and a Fault", taken.Load(), k.Err())
		}
	})
}

// A caller that does not call Next slows the relay down, and loses nothing.
func TestFramesThatWaitAreBounded(t *testing.T) {
	const frames = 50
	flood := func(t *testing.T, o Options) (*Conn, *atomic.Int64) {
		var sent atomic.Int64
		c, err := NewDevice(inMemory(func(c net.Conn) {
			upgrade(c)
			for range frames {
				if wsutil.WriteServerBinary(c, make([]byte, MaxFrame)) == nil {
					sent.Add(1)
				}
			}
		}), time.Now()).Dial(t.Context(), o)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Drop)
		synctest.Wait()
		return c, &sent
	}
	synctest.Test(t, func(t *testing.T) {
		c, sent := flood(t, Options{})
		if sent.Load() == frames {
			t.Error("the Conn read all frames without a call of Next, want it to stop at its limit")
		}
		for i := range frames {
			if _, err := c.Next(t.Context()); errors.Is(err, ErrClosed) {
				t.Fatalf("Next for frame %d failed: %v", i, err)
			}
		}
		flood(t, Options{}) // Drop does not wait for room
		c, sent = flood(t, Options{OnFrame: func(Frame) {}})
		if sent.Load() != frames || len(c.Waiting()) >= frames {
			t.Errorf("with OnFrame, %d faults were read and %d wait, want all read and only some kept", sent.Load(), len(c.Waiting()))
		}
	})
}

// A Desk (a running device) ignores a duplicate of a recent message, but does not remember messages for ever.
func TestDeskForgetsOldMessages(t *testing.T) {
	var taken int
	d := NewDevice(inMemory(discard), time.Now()).Start(t.Context(), DeskOptions{OnMessage: func(Incoming) { taken++ }})
	d.Stop()
	accept := func(n int) { d.accept(Frame{ClientID: aClient, RequestID: nthID(n), Kind: Request}) }
	const messages = 40_000
	for n := range messages {
		accept(n)
		accept(max(0, n-8000))
	}
	if taken != messages {
		t.Errorf("OnMessage was called %d times, want %d", taken, messages)
	}
	accept(0)
	if taken == messages {
		t.Error("the desk still remembers the first message, want it forgotten")
	}
}

func TestDeskForgetsResponses(t *testing.T) {
	d := NewDevice(inMemory(discard), time.Now()).Start(t.Context(), DeskOptions{})
	d.Stop()
	respond := func(n int, answer string) *Answer {
		a := d.Respond(aClient, nthID(n), json.RawMessage(`1`))
		d.apply(Frame{Type: answer, ClientID: aClient, RequestID: nthID(n), Kind: Response})
		return a
	}
	respond(0, Receipt)
	respond(1, Inactive)
	if len(d.out) != 0 {
		t.Errorf("the desk keeps %d finished responses, want 0", len(d.out))
	}
	unacknowledged, first := respond(2, CaughtUp), respond(3, Ack)
	for n := range 2000 {
		respond(4+n, Ack)
	}
	if len(d.out) > 1100 || d.out[0] != unacknowledged.o || d.out[1].frame.Payload != nil {
		t.Errorf("the desk keeps %d responses, want at most 1100, with the unacknowledged one first and no acknowledged payloads", len(d.out))
	}
	if err := first.Received(t.Context()); err == nil || !strings.Contains(err.Error(), "receipt is no longer awaited") {
		t.Errorf("Received for a forgotten response = %v, want errForgotten", err)
	}
}

// A session forgets old idle exchanges, but keeps request 0, which the relay never answers. A forgotten exchange
// can still be completed.
func TestSessionForgetsExchanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := (&Client{ID: aClient, Relay: inMemory(func(c net.Conn) {
			upgrade(c)
			for {
				var f struct {
					Type, Kind string
					ID         string `json:"request_id"`
				}
				data, err := wsutil.ReadClientText(c)
				if err != nil || json.Unmarshal(data, &f) != nil {
					return
				}
				answer := messageOf(Response)
				if f.Kind == Completion {
					answer = frameOf(Ack, Completion)
				}
				answer.RequestID = f.ID
				if f.Type == Message && f.ID != nthID(0) {
					_ = say(c, answer)
				}
			}
		})}).Start(t.Context(), SessionOptions{})
		defer s.Stop()
		synctest.Wait()
		waiting := s.Begin(nthID(0), json.RawMessage(`1`))
		var all []*Exchange
		for n := 1; n <= 400; n++ {
			x := s.Begin(nthID(n), json.RawMessage(`1`))
			_, err := x.Response(t.Context())
			if n%2 == 0 {
				err = errors.Join(err, x.Complete(t.Context(), json.RawMessage(`2`)))
			}
			all = append(all, x)
			if err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		if len(s.exchanges) > 150 || len(s.order) > 150 || s.order[0] != waiting {
			t.Errorf("the session has %d exchanges in its map and %d in its list, want at most 150, with the unanswered one first", len(s.exchanges), len(s.order))
		}
		if err := all[0].Complete(soon(t), json.RawMessage(`2`)); err != nil {
			t.Errorf("late Complete = %v, want nil", err)
		}
	})
}
