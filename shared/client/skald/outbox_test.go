package skald

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// sharedInbox starts an inbox whose state has copies. It cannot connect while isCutOff is set.
func (r *fakeRelay) sharedInbox(t *testing.T, state State, isCutOff *atomic.Bool) testAgent {
	t.Helper()
	store := &MemoryStore{}
	if err := store.Save(state); err != nil {
		t.Fatal(err)
	}
	dial := DialOptions{DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
		if isCutOff.Load() {
			return nil, errors.New("the network is down")
		}
		return r.dial.DialContext(ctx, network, address)
	}}
	rec := newRecorder(t)
	in, err := NewInbox(InboxConfig{Store: store, OnEvent: ToChannel(rec.events), Dial: dial, URL: r.url, SharedIdentity: true})
	if err != nil {
		t.Fatal(err)
	}
	rec.start(in.Run)
	return testAgent{in.Agent(), rec}
}

// A job holds two messages while another job with the same secret sends one. The phone drops a counter that is lower
// than the last, so the held messages need new ones.
func TestHeldMessagesFollowThoseOfACopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPipeRelay(t)
		original := r.inbox(t, &MemoryStore{})
		phone := r.phone(t, original)
		original.stop()
		state := original.Inbox.agent.ledger.view()
		submit := func(job testAgent, text string) {
			if _, err := job.Submit(t.Context(), phone.Identity().PublicKey(), note(t, text)); err != nil {
				t.Fatal(err)
			}
		}

		var isCutOff atomic.Bool
		isCutOff.Store(true)
		held := r.sharedInbox(t, state, &isCutOff)
		submit(held, "held first")
		submit(held, "held second")

		other := r.sharedInbox(t, state, new(atomic.Bool))
		next[Connected](t, other.recorder)
		submit(other, "other")
		other.stop()

		isCutOff.Store(false)
		next[Connected](t, held.recorder)
		var got []string
		for _, body := range bodiesOf[struct{ Text string }](t, phone, KindNotification) {
			got = append(got, body.Text)
		}
		if want := []string{"other", "held first", "held second"}; !slices.Equal(got, want) {
			t.Errorf("the phone shows %q, want %q", got, want)
		}
	})
}

func TestAHeldMessageOutlastsTheBufferOfSendSealed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPipeRelay(t)
		r.misbehave(hooks{acks: true}) // it gives no result, so the message stays in the outbox
		agent, client := r.pair(t, nil, nil)
		buffer := []byte("sealed elsewhere")
		if err := client.SendSealed(t.Context(), agent.Identity().PublicKey(), Sealed{Ciphertext: buffer}, false); err != nil {
			t.Fatal(err)
		}
		clear(buffer)
		if err := client.withWriteLock(t.Context(), client.outbox.sealAgain); err != nil {
			t.Fatal(err)
		}
		client.Reconnect()
		next[Connected](t, client.recorder)
		synctest.Wait()
		var sent []string
		for _, f := range r.frames() {
			for _, e := range f.GetEnvelope().GetEntries() {
				sent = append(sent, string(e.GetFrame().GetMessage().GetCiphertext()))
			}
		}
		if want := []string{"sealed elsewhere", "sealed elsewhere"}; !slices.Equal(sent, want) {
			t.Errorf("the two connections have carried %q, want %q", sent, want)
		}
	})
}
