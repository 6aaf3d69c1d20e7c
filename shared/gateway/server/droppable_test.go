package server

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gobwas/ws"

	"blindpost/internal/test/contract/gatewaytest"
	"blindpost/shared/gateway"
)

// A peer that falls behind loses droppable messages, but stays connected and gets all others. Once
// it reads again, it gets droppable messages too.
func TestDroppableMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rec := gatewaytest.NewRecorder()
		obs := &counting{}
		s, dial := bubble(t, rec, func(o *Options) {
			o.Observer = obs
			o.WriteTimeout = time.Hour
		})
		p := dial()
		id := rec.WaitConnects(t, 1)[0]
		post := func(data string, droppable bool) gateway.Outcome {
			t.Helper()
			out, err := s.Post(context.Background(), id, gateway.Message{Data: []byte(data), Droppable: droppable})
			if err != nil {
				t.Fatal(err)
			}
			return out
		}
		taken := 0
		for i := range 1000 {
			if i == 1 {
				synctest.Wait() // the first is being written; a long queue would begin with a ping
			}
			if post(repeat(1<<10), true) == gateway.Pending {
				taken++
			}
		}
		// 256 KiB with the headers of the frames, four bytes each.
		if want := maxDroppable / (1<<10 + 4); taken != want {
			t.Errorf("%d droppable posts were queued, want %d", taken, want)
		}
		if out := post("must", false); out != gateway.Pending {
			t.Errorf("Post of a message that is not droppable = %v, want Pending", out)
		}
		if post("may", true) != gateway.Dropped {
			t.Error("a droppable message beyond the limit was not dropped")
		}
		for range taken {
			p.want(ws.OpBinary, repeat(1<<10))
		}
		p.want(ws.OpBinary, "must")
		p.wantPing() // every long queue is followed by a ping
		synctest.Wait()
		if post("again", true) != gateway.Pending {
			t.Error("a droppable message was not queued after the peer caught up")
		}
		p.want(ws.OpBinary, "again")
		if obs.slow != 0 {
			t.Error("a slow reader was closed")
		}
	})
}

// Droppable messages may use half of a small buffer, and a single message always fits.
func TestDroppableMessagesInASmallBuffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rec := gatewaytest.NewRecorder()
		s, dial := bubble(t, rec, func(o *Options) {
			o.MaxBuffered = 8 << 10
			o.WriteTimeout = time.Hour
		})
		p := dial()
		id := rec.WaitConnects(t, 1)[0]
		synctest.Wait() // the answer to the upgrade is on its way
		for i, want := range []gateway.Outcome{gateway.Pending, gateway.Dropped, gateway.Dropped} {
			out, err := s.Post(context.Background(), id, gateway.Message{Data: []byte(repeat(5 << 10)), Droppable: true})
			if err != nil || out != want {
				t.Errorf("Post %d = %v, %v, want %v", i, out, err, want)
			}
			synctest.Wait()
		}
		p.want(ws.OpBinary, repeat(5<<10))
	})
}
