package skald

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/shared/dialect/skald/skaldpb"
)

// These tests need a relay that misbehaves, or a wrong clock. Those with the real relay are in internal/test.

func TestNewAgentChecksTheWill(t *testing.T) {
	sized := func(n int) any { return map[string]string{"t": strings.Repeat("x", n-len(`{"t":""}`))} }
	const day = 24 * time.Hour
	for name, tt := range map[string]struct {
		cfg  AgentConfig
		want string
	}{
		"shortest":        {AgentConfig{Will: &Will{After: 3 * time.Minute}}, ""},
		"largest":         {AgentConfig{Will: &Will{After: 35 * day, Body: sized(1024)}}, ""},
		"too short":       {AgentConfig{Will: &Will{After: 3*time.Minute - 1}}, "from three minutes"},
		"too long":        {AgentConfig{Will: &Will{After: 35*day + 1}}, "to 35 days"},
		"only a body":     {AgentConfig{Will: &Will{Body: sized(10)}}, "from three minutes"},
		"too large":       {AgentConfig{Will: &Will{After: day, Body: sized(1025)}}, "at most 1024 bytes"},
		"no object":       {AgentConfig{Will: &Will{After: day, Body: "offline"}}, "JSON object"},
		"reserved member": {AgentConfig{Will: &Will{After: day, Body: json.RawMessage(`{"id":1}`)}}, "without the members"},
		"no acks":         {AgentConfig{Will: &Will{After: day}, DisableAcks: true}, "DisableAcks"},
		"shared":          {AgentConfig{Will: &Will{After: day}, SharedIdentity: true}, "SharedIdentity"},
	} {
		tt.cfg.Store = &MemoryStore{}
		tt.cfg.URL = "wss://relay.example"
		_, err := NewAgent(tt.cfg)
		if (err == nil) != (tt.want == "") || !strings.Contains(fmt.Sprint(err), tt.want) {
			t.Errorf("%s: NewAgent = %v, want an error only with %q", name, err, tt.want)
		}
	}
}

func TestARelayWithoutWillsCausesAFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		agent := newPipeRelay(t).agent(t, func(c *AgentConfig) { c.Will = &Will{After: time.Hour} })
		next[Connected](t, agent.recorder)
		time.Sleep(time.Hour)
		if faults := ofType[Fault](agent.rest()); len(faults) != 1 || !errors.Is(faults[0].Err, ErrWill) {
			t.Errorf("the faults are %v, want one with ErrWill", faults)
		}
	})
}

// deliverWill delivers a payload of the owner under the key of alarms. It is dated a year ago.
func (d *slowDevice) deliverWill(kind Kind, number int, text string) {
	d.t.Helper()
	p := note(d.t, text)
	p.Kind = kind
	p.ID = fmt.Sprintf("00000000-0000-4000-8000-%012d", number)
	p.TS = time.Now().AddDate(-1, 0, 0).UnixMilli()
	doc, err := p.Marshal()
	mustDo(d.t, err)
	sealed, err := transport{&Agent{member: d.owner}}.sealAlarmCopy(d.id.PublicKey(), doc)
	mustDo(d.t, err)
	d.relay.peer(d.id.PublicKey()).out <- MessageFrame(d.owner.id.PublicKey(), sealed, false)
}

// wantTexts checks the texts of the new messages, with "copy" or "dropped" for those that were refused.
func (d *slowDevice) wantTexts(want ...string) {
	d.t.Helper()
	var got []string
	for _, e := range d.rest() {
		switch e := e.(type) {
		case Message:
			got = append(got, textOf(e.Payload))
		case Dropped:
			got = append(got, map[bool]string{true: "copy", false: "dropped"}[errors.Is(e.Err, ErrReplay)])
		}
	}
	if !slices.Equal(got, want) {
		d.t.Errorf("got %q, want %q", got, want)
	}
}

func TestClientDropsTheCopyOfAWill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := bootSlowDevice(t, RoleClient)
		d.clock.correct()
		d.deliverWill(KindWill, 0, "offline")
		d.command("back", time.Now(), false)
		d.deliverWill(KindWill, 0, "offline")
		d.deliverWill(KindNotification, 1, "replayable")
		d.wantTexts("offline", "back", "copy", "dropped")

		for n := range keptWills {
			d.deliverWill(KindWill, 1+n, "later")
		}
		d.wantTexts(slices.Repeat([]string{"later"}, keptWills)...)
		d.stop()
		saved, err := d.cfg.Store.Load()
		mustDo(t, err)
		file, err := encodeState(saved)
		mustDo(t, err)
		loaded, err := ParseState(file)
		mustDo(t, err)
		if len(loaded.Wills) != keptWills {
			t.Errorf("the state file has %d ids, want %d", len(loaded.Wills), keptWills)
		}

		restarted := d.relay.client(t, func(c *ClientConfig) { c.Store = NewMemoryStore(loaded) })
		restarted.start(restarted.Run)
		next[Connected](t, restarted.recorder)
		d.recorder = restarted.recorder
		d.deliverWill(KindWill, 1, "later")
		d.wantTexts("copy")
	})
}

func TestAWillDoesNotEndTheWaitForTheClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := bootSlowDevice(t, RoleClient)
		d.command("reading", time.Now(), false)
		d.deliverWill(KindWill, 0, "offline")
		time.Sleep(time.Minute)
		d.wantTexts()
		d.clock.correct()
		time.Sleep(2 * clockPoll)
		d.wantTexts("reading", "offline")
	})
}

// firedRelay answers as a relay does whose will has fired, and lists the agent's steps.
type firedRelay struct {
	phone *Session

	mu    sync.Mutex
	steps []string
}

const firedSince = 1234

func (r *firedRelay) intercept(p *fakePeer, f *skaldpb.RelayFrame) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, entry := range f.GetEnvelope().GetEntries() {
		set := entry.GetFrame().GetAlarmCommand().GetSet()
		if set == nil {
			continue
		}
		stored := &skaldpb.Alarm{SilentSinceMs: firedSince - set.GetSilentSinceMs()}
		r.steps = append(r.steps, map[bool]string{true: "name", false: "set"}[stored.GetSilentSinceMs() == 0])
		answer := &skaldpb.Alarms{Alarms: []*skaldpb.Alarm{stored}, Recipients: &skaldpb.ClientStates{NowMs: uint64(time.Now().UnixMilli())}}
		results := []*skaldpb.Result{{Answer: &skaldpb.RelayFrame{Alarms: answer}}}
		p.out <- &skaldpb.RelayFrame{Results: &skaldpb.Results{Envelope: f.GetEnvelope().GetNumber(), Results: results}}
		return true
	}
	answerEnvelope(p, f, func(m *skaldpb.Message) *skaldpb.RelayFrame {
		_, framed, _ := r.phone.openFramed(m.GetNonce(), m.GetCiphertext()) // a failure shows in the step
		end, _ := ParsePayload(framed[framingHeader:])
		r.steps = append(r.steps, fmt.Sprintf("%s %s, %v old", end.Kind, end.Body, time.Since(end.Time()).Round(time.Minute)))
		return nil
	})
	return true
}

func TestTheEndOfAWillWaitsForTheClock(t *testing.T) {
	const never, end = 1000 * time.Hour, `will_end {"offline_since":1234}, `
	for name, tt := range map[string]struct {
		lag, correctedAfter time.Duration
		want                []string
		faults              int
	}{
		"right":                  {0, never, []string{"set", end + "0s old", "name"}, 0},
		"corrected soon":         {10 * 24 * time.Hour, time.Minute, []string{"set", end + "0s old", "name"}, 0},
		"corrected late":         {10 * 24 * time.Hour, 190 * time.Second, []string{"set", "set", end + "0s old", "name"}, 1},
		"an hour slow for ever":  {time.Hour, never, []string{"set", end + "1h0m0s old", "name"}, 0},
		"far ahead, for a while": {-10 * 24 * time.Hour, 10 * time.Second, []string{"set", "set", end + "0s old", "name"}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newPipeRelay(t)
				first, phone := r.pair(t, nil, nil)
				first.stop()
				phone.stop()
				session, err := phone.session(first.id.PublicKey())
				mustDo(t, err)
				relay := &firedRelay{phone: session}
				r.misbehave(hooks{agentAcks: true, will: &skaldpb.Alarm{SilentSinceMs: firedSince}, intercept: relay.intercept})

				events := newRecorder(t)
				agent, err := NewAgent(AgentConfig{
					Store: first.cfg.Store, OnEvent: ToChannel(events.events), Dial: r.dial, URL: r.url, Will: &Will{After: time.Hour},
				})
				mustDo(t, err)
				defer time.AfterFunc(tt.correctedAfter, slowClockOf(agent.member, tt.lag).correct).Stop()
				events.start(agent.Run)
				time.Sleep(10 * time.Minute)
				faults := ofType[Fault](events.rest())
				relay.mu.Lock()
				defer relay.mu.Unlock()
				if !slices.Equal(relay.steps, tt.want) || len(faults) != tt.faults {
					t.Errorf("the agent's steps are %q with the faults %v, want %q with %d", relay.steps, faults, tt.want, tt.faults)
				}
			})
		})
	}
}
