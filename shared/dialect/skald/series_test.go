package skald_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
)

// An envelope (a batch of messages) is handled twice, because posting its results fails. The recipient
// reconnects during the first run. Ignoring duplicates, its new connection must receive the messages in order.
// Each message is identified by the length of its ciphertext.
func TestRepeatedEnvelopeKeepsItsOrder(t *testing.T) {
	for name, c := range map[string]struct {
		live           []bool
		reconnectAfter int   // posts to the phone
		want           []int // the messages on the new connection, from 1
		wantRetry      []bool
	}{
		"live and stored, reconnect between them": {[]bool{true, false}, 1, []int{2}, []bool{true, false}},
		"live and stored, reconnect after both":   {[]bool{true, false}, 2, []int{2}, []bool{true, false}},
		"two live, reconnect between them":        {[]bool{true, true}, 1, []int{1, 2}, []bool{false, false}},
		"two live, reconnect after both":          {[]bool{true, true}, 2, []int{1, 2}, []bool{false, false}},
	} {
		t.Run(name, func(t *testing.T) {
			d := newTestRelayOf(t, nil, true, 0)
			d.reconnectAcking(d.agent, 0)
			env := &skaldpb.Envelope{Number: 1, Stream: 7}
			for i, live := range c.live {
				env.Entries = append(env.Entries, &skaldpb.Entry{Frame: message(d.phone.Pub, i+1, live), Id: uint64(i + 1)})
			}
			event := gateway.FrameEvent{Conn: d.agent.conn, ID: "e", Data: rawpeer.Marshal(&skaldpb.RelayFrame{Envelope: env})}
			posts := 0
			d.onPost = func(f *skaldpb.RelayFrame) error {
				if f.GetResults() != nil {
					return errors.New("internal server error")
				}
				if f.GetMessage() == nil {
					return nil
				}
				posts++
				if posts == c.reconnectAfter {
					d.reconnectAcking(d.phone, 1)
				}
				return nil
			}
			if _, err := d.r.Frame(t.Context(), event); err == nil {
				t.Fatal("the first run has not failed")
			}
			d.onPost = nil
			d.event(d.agent, event)

			var got []int
			for _, f := range d.got[d.phone.conn] {
				if n := len(f.GetMessage().GetCiphertext()); n > 0 && !slices.Contains(got, n) {
					got = append(got, n)
				}
			}
			var retry []bool
			for _, f := range d.got[d.agent.conn] {
				for _, r := range f.GetResults().GetResults() {
					retry = append(retry, r.GetRetry())
				}
			}
			if !slices.Equal(got, c.want) || !slices.Equal(retry, c.wantRetry) {
				t.Errorf("the phone gets %v, want %v; the results say retry %v, want %v", got, c.want, retry, c.wantRetry)
			}
		})
	}
}

// liveEnvelope is an event with so many live messages of the agent for the phone.
func (d *testRelay) liveEnvelope(count int) gateway.FrameEvent {
	env := &skaldpb.Envelope{Number: 1, Stream: 7}
	for range count {
		env.Entries = append(env.Entries, &skaldpb.Entry{Frame: message(d.phone.Pub, 9, true)})
	}
	return gateway.FrameEvent{Conn: d.agent.conn, ID: "e", At: d.now, Data: rawpeer.Marshal(&skaldpb.RelayFrame{Envelope: env})}
}

// resultsOf handles an envelope of the agent, and returns its results.
func (d *testRelay) resultsOf(e gateway.FrameEvent) []*skaldpb.Result {
	d.t.Helper()
	if _, err := d.r.Frame(d.t.Context(), e); err != nil {
		d.t.Fatal(err)
	}
	got := d.got[d.agent.conn]
	return got[len(got)-1].GetResults().GetResults()
}

// A process cannot know that another one has answered an envelope of live messages. So one that is old
// enough to be a copy does not reach a connection that was made after it.
func TestLateLiveMessageIsNotKeptForANewConnection(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		connects, handled time.Duration // after the front has received the envelope
		arrives           bool
	}{
		"a redelivery":           {500 * ms, 1000 * ms, false},
		"a first delivery":       {100 * ms, 600 * ms, true},
		"an older connection":    {-ms, 5000 * ms, true},
		"the clock was set back": {time.Minute, 5000 * ms, true},
	} {
		d := newTestRelayOf(t, nil, true, 0)
		d.reconnectAcking(d.agent, 0)
		event := d.liveEnvelope(1)
		d.now = event.At.Add(c.connects)
		d.reconnectAcking(d.phone, 1)
		d.now = event.At.Add(c.handled)
		results := d.resultsOf(event)
		arrived := slices.ContainsFunc(d.got[d.phone.conn], func(f *skaldpb.RelayFrame) bool { return f.GetMessage() != nil })
		if arrived != c.arrives || len(results) != 1 || results[0].GetRetry() == arrived {
			t.Errorf("%s: arrived: %t, with the results %v; want arrival: %t, else a retry", name, arrived, results, c.arrives)
		}
	}
}

// A phone that has just vanished is common. A retry would pause the sender's live messages to all phones.
func TestLiveMessagesBehindPeerOfflineGetTheSameResult(t *testing.T) {
	d := newTestRelayOf(t, nil, true, 0)
	d.reconnectAcking(d.agent, 0)
	d.onPost = func(f *skaldpb.RelayFrame) error {
		if f.GetMessage() != nil {
			return gateway.ErrGone
		}
		return nil
	}
	results := d.resultsOf(d.liveEnvelope(2))
	if len(results) != 2 || results[1].GetAnswer().GetPeerOffline() == nil {
		t.Errorf("the results are %v; want two, the second PeerOffline", results)
	}
}

// reconnectAcking ends the connection of a member, and opens one with acknowledged delivery.
func (d *testRelay) reconnectAcking(w *testPeer, role int) {
	d.t.Helper()
	old := w.conn
	if err := d.r.Disconnect(d.t.Context(), gateway.DisconnectEvent{Conn: old, Code: gateway.CloseAbnormal}); err != nil {
		d.t.Fatal(err)
	}
	d.connect(w)
	auth := d.auth(w, role, nil)
	auth.GetAuth().Acks = true
	d.send(w, auth)
}
