package server

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/proof/gatewaytest"
)

// Slow readers, each within its own bound, together have more unsent than the server may have:
// the one with the most goes, and no other.
func TestSlowestReaderGoesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rec, obs := gatewaytest.NewRecorder(), &counting{}
		const budget = 4 << 20
		s, dial := bubble(t, rec, func(o *Options) { o.MaxUnsent, o.Observer = budget, obs })
		readers := 6
		for range readers {
			dial()
		}
		ids := rec.WaitConnects(t, readers)
		post := func(i, n int) error {
			_, err := s.Post(t.Context(), ids[i], gateway.Message{Data: []byte(repeat(n))})
			if unsent := s.sendBudget.total.Load(); unsent > budget {
				t.Errorf("%d bytes are unsent", unsent)
			}
			return err
		}
		// 100, 200, ... 600 KiB, and the share of the kernel: 2,100 and 1,536 KiB.
		for i := range readers {
			for range i + 1 {
				if err := post(i, 100<<10); err != nil {
					t.Fatal(err)
				}
			}
		}
		if n := obs.limits()[LimitUnsent]; n != 0 {
			t.Fatalf("%d are closed within the budget", n)
		}
		for range 5 { // the first one takes what is left, and still has less unsent than the last
			_ = post(0, 95<<10)
		}
		synctest.Wait()
		if n := obs.limits()[LimitUnsent]; n != 1 {
			t.Errorf("%d are closed, want 1", n)
		}
		if e := rec.WaitDisconnect(t, ids[5]); e.Code != gateway.CloseSlowReader {
			t.Errorf("the one with the most is closed with %d", e.Code)
		}
		for i := range 5 {
			if err := post(i, 1); err != nil {
				t.Errorf("reader %d: %v", i, err)
			}
		}
		if err := post(5, 1); !errors.Is(err, gateway.ErrGone) {
			t.Errorf("the one with the most: %v", err)
		}
		time.Sleep(time.Minute)
		if unsent := s.sendBudget.total.Load(); unsent != 0 || len(s.sendBudget.backlogged) != 0 {
			t.Errorf("%d bytes of %d connections are left when all are gone", unsent, len(s.sendBudget.backlogged))
		}
	})
}
