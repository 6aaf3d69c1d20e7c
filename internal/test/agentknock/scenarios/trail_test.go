package scenarios

import (
	"testing"
	"time"

	knockpeer "blindpost/shared/client/agentknock"
	"blindpost/shared/dialect/agentknock"
	"blindpost/shared/relay/admin"
)

// The delivery log (the trail) records each step of each message, and why a message was dropped.
func TestTrail(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		device, _, m := w.pair()
		w.Settle()
		w.Restart() // the trail begins here
		var want []string
		// then appends the expected log entries of one message to want.
		then := func(kind, id string, whats ...string) {
			t.Helper()
			for _, what := range whats {
				want = append(want, kind+" "+id[20:]+" "+what)
			}
		}
		deviceConn, _ := device.open()
		c := device.dial(m)
		id := newID()
		const secret = `"the words that only the client may read"`
		w.Secrets.Add("a payload", []byte(secret))
		for _, step := range []struct {
			by *peerConn
			f  knockpeer.Frame
		}{
			{c, message(m.ID, id, knockpeer.Request, secret)}, {deviceConn, message(m.ID, id, knockpeer.Response, secret)},
			{c, message(m.ID, id, knockpeer.Completion, secret)}, {deviceConn, ack(m.ID, id, knockpeer.Completion)},
		} {
			w.Sleep(time.Second)
			step.by.send(step.f)
		}
		then("request", id, "accepted", "posted", "confirmed")
		then("response", id, "accepted", "posted", "dropped completed")
		then("completion", id, "accepted", "posted", "confirmed")
		w.WantTrail(admin.Request{ID: device.group(), Peer: m.ID}, want[3:6]...)
		deviceConn.Close()
		w.Settle()

		waits := func(whats ...string) {
			id = newID()
			c.send(message(m.ID, id, knockpeer.Request, secret))
			w.Settle()
			then("request", id, whats...)
		}
		r := admin.Request{ID: device.group(), Peer: m.ID}
		waits("accepted", "expired")
		w.Sleep(2 * time.Minute)
		c.send(resume(m.ID, id))
		waits("accepted", "dropped purged")
		w.operate(func(a *admin.Admin) (admin.Done, error) { return a.Purge(t.Context(), r) }, 1)
		w.SetQuota("stored-bytes=1")
		waits("refused CAPACITY_EXCEEDED")
		w.SetQuota("")
		waits("accepted", "dropped revoked")
		w.operate(func(a *admin.Admin) (admin.Done, error) { return a.Revoke(t.Context(), r) }, 1)
		w.WantTrail(admin.Request{ID: device.group()}, want...)
	}, withLimits(func(l *agentknock.Limits) { l.ExchangeTTL = time.Minute }))
}
