package agentknock

import (
	"slices"
	"testing"
	"time"

	peer "blindpost/shared/client/agentknock"
)

// The relay's answers to a device occupy slots in its flow-control window. When the window is full,
// the next answer is held back briefly, which is called a probe. If the device sends nothing
// meanwhile, it is waiting for that answer, so it must have handled the earlier ones and their slots
// are freed.

// resumes makes the device ask repeatedly for the state of an exchange.
func (p *phone) resumes(id string, times int) {
	for range times {
		p.says(peer.Resume, "", p.exchanges[0].client, id)
	}
}

// A device's resume does not extend the deadline of an exchange.
func TestResumeOfADeviceIsNoActivity(t *testing.T) {
	inBothModes(t, func(t *testing.T, functions bool) {
		p := newPhone(t, functions)
		id := p.asks(1)[0]
		for range 2 {
			p.now = p.now.Add(DefaultLimits().ExchangeTTL / 2)
			p.connect()
			p.resumes(id, 1)
		}
		if payloads, open, _ := p.stored(); payloads != 0 || open != 0 {
			t.Errorf("after the deadline %d payloads and %d open exchanges are left", payloads, open)
		}
	})
}

func TestProbe(t *testing.T) {
	window := int(DefaultLimits().DeviceOutstanding)
	// start returns a device whose window is full of answers, and an exchange to resume.
	start := func(t *testing.T, functions bool) (*phone, string) {
		p := newPhone(t, functions)
		id := p.asks(1)[0]
		p.acks(id)
		p.resumes(id, window)
		p.read()
		return p, id
	}
	t.Run("a device that waits gets a new window", func(t *testing.T) {
		inBothModes(t, func(t *testing.T, functions bool) {
			p, id := start(t, functions)
			for range 6 {
				p.resumes(id, 1)
				p.later(minProbeTime - time.Millisecond)
				p.wants("during the probe")
				p.later(time.Millisecond)
				p.resumes(id, window-1)
				p.wants("after it", slices.Repeat([]string{peer.State}, window)...)
			}
		})
	})
	t.Run("a further operation cancels it, also if the job is late", func(t *testing.T) {
		inBothModes(t, func(t *testing.T, functions bool) {
			p, id := start(t, functions)
			p.resumes(id, 1)
			p.now = p.now.Add(time.Second)
			p.resumes(id, 1)
			p.later(controlTimeout - 2*time.Second)
			p.wants("while the answers count")
			p.later(time.Second)
			p.wants("then", peer.State, peer.State)
		})
	})
	t.Run("a device that has once sent without waiting gets no probe", func(t *testing.T) {
		inBothModes(t, func(t *testing.T, functions bool) {
			p, id := start(t, functions)
			p.resumes(id, window)
			p.now = p.now.Add(controlTimeout)
			p.resumes(id, 1) // the answers that were held fill the new window, so this one waits alone
			p.later(controlTimeout - time.Second)
			p.wants("while they count", slices.Repeat([]string{peer.State}, window)...)
			p.later(time.Second)
			p.wants("then", peer.State)
		})
	})
	t.Run("an ack that makes room ends it", func(t *testing.T) {
		inBothModes(t, func(t *testing.T, functions bool) {
			p := newPhone(t, functions)
			ids := p.asks(2)
			p.acks(ids[0])
			p.resumes(ids[0], window)
			p.acks(ids[1])
			p.read()
			p.later(time.Second)
			p.resumes(ids[0], 2)
			p.wants("the window is still full")
		})
	})
}

// The app's resumes can be handled before its backlog is sent, and their answers nearly fill the
// window. Even if that leaves room for a request but not for its completion, caught_up comes after
// both.
func TestResumeBeforeTheDrain(t *testing.T) {
	inBothModes(t, func(t *testing.T, functions bool) {
		p := newPhone(t, functions)
		ids := p.asks(2)
		p.acks(ids[0])
		x := &testExchange{client: p.exchanges[0].client, id: ids[1]}
		p.frame(p.client, string(x.frame(peer.Message, peer.Completion).Encode()))
		p.hangUp(p.conn)
		p.settle()
		p.conn = p.dial(p.device.path, p.device.token)
		p.resumes(ids[0], int(DefaultLimits().DeviceOutstanding)-3)
		p.resumes(x.id, 1)
		p.later(controlTimeout)
		got := slices.DeleteFunc(p.read(), func(f string) bool { return f == peer.State })
		if want := []string{peer.PushRegistration, x.id, x.id, peer.CaughtUp}; !slices.Equal(got, want) {
			t.Errorf("the device is sent %s, want %s", got, want)
		}
	})
}
