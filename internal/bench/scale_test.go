package bench

import (
	"context"
	"errors"
	"testing"
	"time"

	"blindpost/shared/table"
)

func TestFullHandshakeDoesNotPassForResumed(t *testing.T) {
	cfg := tiny()
	cfg.Only = []string{"auth-resumed"}
	if _, err := Run(t.Context(), cfg, (&launcher{t: t, noTickets: true}).launch); !errors.Is(err, errNotResumed) {
		t.Errorf("Run without session tickets = %v, want %v", err, errNotResumed)
	}
}

// In a database made by cloneDatabase, the relay sees each copy as a separate namespace, with its own
// members and messages.
func TestClonesAreWholeNamespaces(t *testing.T) {
	cfg := tiny()
	h := &launcher{t: t}
	cfg.Only = []string{"restart"}
	_, err := Run(t.Context(), cfg, func(ctx context.Context, plain bool, database string) (Relay, error) {
		r, err := h.launch(ctx, plain, database)
		if err != nil || database == "" {
			return r, err
		}
		node := r.(*localRelay).node
		n := cfg.Households * cfg.RestartTimes
		frames := 0
		o, err := node.Admin(nil).Overview(ctx)
		if err != nil {
			return nil, err
		}
		for _, p := range o.Protocols {
			if p.Name == "skald" && (p.Groups != n || p.Peers != 2*n || p.Waiting != RestartWaiting*n) {
				t.Errorf("want %d groups with their peers and messages, but Overview has %+v", n, p)
			}
		}
		err = node.Database().Scan(ctx, "l/", func(it table.Item) error {
			if !it.Expires.IsZero() { // notices do not expire
				frames++
			}
			return nil
		})
		if frames < RestartWaiting*n {
			t.Errorf("the mailboxes hold %d frames, want at least %d", frames, RestartWaiting*n)
		}
		return r, err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestCompareTakesMedians(t *testing.T) {
	const us = time.Microsecond
	r := Report{}
	r.compare(ScaleStore, samples{{900 * us, 500 * us, us}, {us, time.Hour, 750 * us}})
	if r[ScaleStore.Few] != 500 || r[ScaleStore.Many] != 750 || r[ScaleStore.Ratio] != 1.5 {
		t.Errorf("compare reported %v, want the medians 500 and 750, and the ratio 1.5", r)
	}
}

func TestPipeThatCarriesLessThanAMebibyte(t *testing.T) {
	r := Report{}
	r.pipe(lap{took: time.Second, cpu: time.Millisecond}, 256<<10)
	if r[PipeRate] != 0.25 || r[PipeCPU] != 4000 {
		t.Errorf("pipe reported %v, want 0.25 MiB/s and 4000 us per MiB", r)
	}
}
