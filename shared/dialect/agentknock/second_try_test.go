package agentknock

import (
	"slices"
	"strings"
	"testing"
	"time"

	peer "blindpost/shared/client/agentknock"
	"blindpost/shared/gateway"
	"blindpost/shared/queue"
)

// These tests check that retries respect a device's flow-control window, the limit on frames that it
// has not handled yet. A resume asks for an exchange's state, and its reply takes a slot. A drain is
// the job that sends the backlog to a device.

// One step of a request fails. Before the retry, replies to resumes fill the device's window. The
// device must still get the request.
func TestSecondTryFindsTheWindowFull(t *testing.T) {
	for n, failed := 1, true; failed; n++ {
		p := newPhone(t, true)
		other := p.asks(1)[0]
		x := p.exchanges[0]
		p.acks(other)
		x.id = simID(2, p.now)
		e := gateway.FrameEvent{Conn: p.client, ID: "request", Data: x.frame(peer.Message, peer.Request).Encode(), Text: true, At: p.now}
		p.failAt = p.ops + n
		p.failed = func() { failed = true }
		failed = false
		_, err := p.relay.Frame(t.Context(), e)
		p.failAt = 0
		for range DefaultLimits().DeviceOutstanding {
			p.says(peer.Resume, "", x.client, other)
		}
		if err != nil {
			_, err = p.relay.Frame(t.Context(), e)
		}
		p.later(time.Minute)
		if err != nil || !slices.Contains(p.read(), x.id) {
			t.Errorf("step %d fails, and the device does not get the request: %v", n, err)
		}
	}
}

// fill fills the device's window with replies to resumes, except for a number of slots given by
// but. other is a request that the device has acked.
func (p *phone) fill(other string, but int) {
	p.resumes(other, int(DefaultLimits().DeviceOutstanding)-but)
	p.read()
}

// A resume brings the waiting request again, once, and not before there is room.
func TestResumeFindsTheWindowFull(t *testing.T) {
	inBothModes(t, func(t *testing.T, functions bool) {
		for _, byDevice := range []bool{true, false} {
			p := newPhone(t, functions)
			ids := p.asks(2)
			client := p.exchanges[0].client
			p.acks(ids[0])
			p.fill(ids[0], 1)
			want := []string{ids[1]}
			wait := controlTimeout
			if byDevice {
				p.says(peer.Resume, "", client, ids[1])
				want = []string{peer.State, ids[1]}
				wait = minProbeTime
			} else {
				p.frame(p.client, string(peer.Frame{Type: peer.Resume, ClientID: client, RequestID: ids[1]}.Encode()))
			}
			p.later(wait - time.Millisecond)
			p.wants("while the window is full")
			p.later(time.Millisecond)
			p.wants("when there is room", want...)
			p.later(5 * time.Minute)
			p.wants("later")
		}
	})
}

// A repeated message that waits for room causes no polling, because AWS charges for each read.
func TestRepeatedMessageWaitsWithoutWork(t *testing.T) {
	p := newPhone(t, true)
	ids := p.asks(2)
	p.acks(ids...)
	x := &testExchange{client: p.exchanges[0].client, id: ids[1]}
	completion := string(x.frame(peer.Message, peer.Completion).Encode())
	p.frame(p.client, completion)
	p.fill(ids[0], 1)
	p.frame(p.dial(p.scenario.client.path, p.scenario.client.token), completion)
	p.later(time.Second)
	ops := p.ops
	p.later(controlTimeout - 2*time.Second)
	if p.ops != ops {
		t.Errorf("%d operations while nothing can be posted", p.ops-ops)
	}
	p.later(time.Second)
	p.wants("when there is room", x.id)
}

// A function fails between storing a request and sending its ack, and the device fetches the request
// before the queue redelivers the frame (after 90 s). The client must still get an ack before the
// receipt.
func TestAckBeforeTheReceiptOfAnOldRequest(t *testing.T) {
	for n, failed := 1, true; failed; n++ {
		p := newPhone(t, true)
		p.hangUp(p.conn)
		p.settle()
		x := p.exchanges[0]
		p.failAt = p.ops + n
		p.failed = func() { failed = true }
		failed = false
		_, _ = p.relay.Frame(t.Context(), gateway.FrameEvent{Conn: p.client, ID: "request", Data: x.frame(peer.Message, peer.Request).Encode(), Text: true, At: p.now})
		p.failAt = 0
		p.conn = ""
		p.later(80 * time.Second)
		p.connect()
		p.acks(x.id)
		if got := p.conns[p.client].inbox; len(got) > 0 && !strings.HasPrefix(got[0], ackPrefix) {
			t.Errorf("step %d fails, and the client gets %s, want an ack first", n, got)
		}
	}
}

// The clock is set back while a request waits for room, so the job that continues delivery runs early.
// The request must still be delivered.
func TestTimerOfTheWindowComesEarly(t *testing.T) {
	inBothModes(t, func(t *testing.T, functions bool) {
		for _, by := range []time.Duration{time.Millisecond, 3 * time.Second, time.Minute, time.Hour} {
			p := newPhone(t, functions)
			other := p.asks(1)[0]
			p.acks(other)
			p.fill(other, 0)
			waits := p.asks(1)
			p.later(controlTimeout / 2)
			p.wants("while the window is full")
			p.now = p.now.Add(-by)
			for i := range p.jobs {
				p.jobs[i].At = p.jobs[i].At.Add(-by)
			}
			p.later(2 * controlTimeout)
			p.wants("set back by "+by.String(), waits...)
		}
	})
}

// drain runs the job that drains the connection of the device.
func (p *phone) drain() error {
	return p.relay.Job(p.t.Context(), queue.Job{Kind: "pump", Body: []byte(`{"c":"` + p.conn + `"}`), Attempt: 1})
}

// returning is a phone that has dialled, and for which a window of requests waits.
func returning(t *testing.T) (p *phone, waiting []string) {
	p = newPhone(t, true)
	waiting = p.asks(messagesAtOnce)
	p.hangUp(p.conn)
	p.settle()
	p.conn = p.dial(p.device.path, p.device.token)
	return p, waiting
}

// A second function drains a device at each step of the first one's drain. It cannot know what the
// first has posted. Together they must not exceed the window.
func TestTwoDrainsShareTheWindow(t *testing.T) {
	for n, stalled := 1, true; stalled; n++ {
		p, _ := returning(t)
		p.stallAt = p.ops + n
		stalled = false
		p.meanwhile = func() {
			stalled = true
			p.relay, p.knock = p.process()
			if err := p.drain(); err != nil {
				t.Fatal(err)
			}
		}
		p.settle()
		if got := p.read(); len(got) > int(DefaultLimits().DeviceOutstanding) {
			t.Fatalf("before step %d: the device is sent %d frames, want at most one window", n, len(got))
		}
	}
}

// A drain fails at each of its steps in turn. The remaining messages must arrive in order as the
// device acks.
func TestSecondDrainKeepsTheOrder(t *testing.T) {
	for n, failed := 1, true; failed; n++ {
		p, want := returning(t)
		p.failAt = p.ops + n
		p.failed = func() { failed = true }
		failed = false
		_ = p.drain()
		p.failAt = 0
		p.settle()
		var got []string
		for fresh := p.read(); len(fresh) > 0; fresh = p.read() {
			for _, id := range fresh {
				if slices.Contains(want, id) && !slices.Contains(got, id) {
					got = append(got, id)
					p.acks(id)
				}
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("step %d fails, and the device gets\n%s\nwant\n%s", n, got, want)
		}
	}
}
