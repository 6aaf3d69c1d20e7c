package sim

import (
	"testing"
	"time"

	"blindpost/internal/test/engine"
	"blindpost/shared/gateway"
)

// A retried handler may post its own message although it has expired meanwhile, because the handler
// does not read it from the mailbox. It must not post any other expired message.
func TestOwnMessageMayExpireUnderWay(t *testing.T) {
	for _, own := range []bool{true, false} {
		e := engine.New(1, World)
		w := e.World().(*world)
		p := &peer{world: w, name: "phone"}
		k := &connection{sock: &engine.Socket{ID: "c1"}, peer: p, mailboxID: "mailbox", marked: map[uint64]*entry{}}
		box := w.model.mailbox(k.mailboxID)
		box.peer = p
		m := newMessage(0, p, p, false, 60)
		other := newMessage(1, p, p, false, 60)
		box.entries[7] = &entry{mailbox: box, seq: 7, msg: m, expires: e.Now().Add(-time.Second)}
		h := &engine.Task{What: "frame", At: e.Now(), About: &sentFrame{msg: other}, Owned: &facts{}}
		if own {
			h.About = &sentFrame{msg: m}
		}
		w.findEntry(h, k, gateway.Message{Data: m.ciphertext, Mark: 7}, true)
		if e.Failed() == own {
			t.Errorf("posting an expired message (the handler's own: %t): Failed() = %t, want %t", own, e.Failed(), !own)
		}
	}
}
