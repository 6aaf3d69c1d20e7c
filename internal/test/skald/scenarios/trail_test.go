package scenarios

import (
	"errors"
	"testing"
	"time"

	"blindpost/internal/test/bubble"
	"blindpost/shared/relay/admin"
	"blindpost/shared/standalone"
)

// The delivery log follows a message to a sleeping phone, and forgets it after a day. Live messages and
// other namespaces are not in it.
func TestTrail_Delivery(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		other, neighbour := w.namespaceWith(1)
		neighbour.post(other.phones[0], w.message(10))
		w.Pushes.FailNext(errors.New("the provider is down"))
		w.Loud = true
		phone := h.phones[0]
		msg := w.message(100)
		agent.post(phone, msg)
		w.Sleep(time.Minute)
		p := phone.connect()
		msg.Live = true
		agent.post(phone, msg)
		w.Sleep(time.Minute)
		all := w.WantTrail(admin.Request{ID: id(h)}, "1 accepted", "pushed failed", "pushed ok", "1 posted", "1 confirmed").Entries
		if e := all[0]; e.From != h.agent.id()[:8] || e.To != phone.id()[:8] || e.Bytes < 100 || all[3].At.Sub(e.At) != time.Minute {
			t.Errorf("the delivery log is %+v, want sender, recipient and size in its first entry, and the post a minute later", all)
		}
		for _, p := range []*peer{p, agent, neighbour} {
			p.Drop()
		}
		w.Sleep(bubble.Day)
		w.WantTrail(admin.Request{ID: id(h)})
	})
}

// The delivery log names the rule that has refused or dropped a message, also when its recipient is gone.
func TestTrail_Rules(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(4)
		of := func(i int) admin.Request { return admin.Request{ID: id(h), Peer: h.phones[i].id()} }
		agent.post(h.phones[0], w.message(10))
		agent.post(h.phones[0], w.message(10))
		w.Sleep(2 * time.Minute)
		for _, m := range h.phones[1:] {
			agent.post(m, w.message(10))
		}
		w.SetQuota("stored-bytes=1")
		agent.post(h.phones[0], w.message(10))
		w.wantNoSecrets(w.operator().Purge(t.Context(), of(1)))
		w.wantNoSecrets(w.operator().Revoke(t.Context(), of(2)))
		w.wantNoSecrets(w.operator().Forget(t.Context(), of(3)))
		w.WantTrail(of(0), "1 accepted", "pushed ok", "refused queue_full", "expired 1", "refused stored-bytes")
		for i, rule := range []string{"purged", "revoked", "namespace_deleted"} {
			w.WantTrail(of(i+1), "1 accepted", "pushed ok", "dropped "+rule+" 1")
		}
	}, func(c *standalone.Config) {
		c.Limits.Relay.MailboxCap = 1
		c.Limits.Relay.MessageTTL = time.Minute
	})
}

// A full delivery log loses its oldest entries, and says since when it is complete.
func TestTrail_IsBounded(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		for range 5 {
			w.Sleep(time.Second)
			agent.post(h.phones[0], w.message(10))
		}
		if trail := w.WantTrail(admin.Request{ID: id(h)}, "4 accepted", "pushed ok", "5 accepted", "pushed ok"); time.Since(trail.Since) != 2*time.Second {
			t.Errorf("the delivery log is complete since %v, want since 2s ago", trail.Since)
		}
	}, func(c *standalone.Config) { c.Trail = 4 })
}
