package scenarios

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/push/webpush"
	"blindpost/shared/relay/admin"
	"blindpost/shared/relay/core"
	"blindpost/shared/standalone"
	"blindpost/shared/table/mem"
	"blindpost/shared/table/move"
)

// A relay moves into another table and from there into a new folder. It is stopped for longer than
// a namespace lives, and the namespace finds its message all the same.
func TestMove(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.Loud = true // the relay was away
		h, agent := w.namespaceWith(1)
		agent.post(h.phones[0], w.message(100))
		w.Sleep(2 * time.Minute)
		m := standalone.Move{DataDir: w.Cfg.DataDir, Other: mem.New(time.Now), Now: time.Now, Progress: func(string, int, int) {}}
		if _, err := m.Out(t.Context()); err == nil || !strings.Contains(err.Error(), "another process is using it") {
			t.Fatalf("Out while the relay runs = %v, want an error that the database is in use", err)
		}
		w.Shutdown(0)
		w.Sleep(3 * time.Hour)
		if _, err := m.Out(t.Context()); err != nil {
			t.Fatal(err)
		}
		m.DataDir = filepath.Join(m.DataDir, "new")
		if _, err := m.In(t.Context()); err != nil {
			t.Fatal(err)
		}
		w.Cfg.DataDir = m.DataDir
		w.Open()
		w.Sleep(10 * time.Minute)
		if age, err := w.operator().LongestWait(t.Context()); err != nil || age.Truncate(time.Hour) != 3*time.Hour {
			t.Errorf("LongestWait = %v, %v, want between 3h and 4h", age, err)
		}
		if f := h.phones[0].connect().want("a message"); f.GetMessage() == nil {
			t.Errorf("got %s, want the stored message", rawpeer.Describe(f))
		}
	}, func(c *standalone.Config) { c.Limits.Skald.NamespaceTTL = time.Hour })
}

// moveIntoRelay moves a relay with one pairing into a second one, after use has run on that.
func (w *world) moveIntoRelay(use func()) (*namespace, error) {
	w.T.Helper()
	h, _ := w.namespaceWith(1)
	w.Shutdown(0)
	m := standalone.Move{DataDir: w.Cfg.DataDir, Other: mem.New(time.Now), Now: time.Now, Progress: func(string, int, int) {}}
	_, err := m.Out(w.T.Context())
	w.must(err)

	m.DataDir = filepath.Join(m.DataDir, "target")
	w.Cfg.DataDir = m.DataDir
	w.Open()
	use()
	w.Shutdown(0)
	_, err = m.In(w.T.Context())
	w.Open()
	return h, err
}

// The verification of a deployment sends messages in a namespace of its own, and then forgets that namespace.
func TestMoveIntoAVerifiedRelay(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		moved, err := w.moveIntoRelay(func() {
			throwaway, agent := w.namespaceWith(1)
			agent.post(throwaway.phones[0], w.message(100))
			_, err := w.operator().Forget(t.Context(), admin.Request{ID: id(throwaway)})
			w.must(err)
		})
		if err != nil {
			t.Fatalf("In = %v, want the data moved", err)
		}
		_, err = w.operator().Show(t.Context(), admin.Request{ID: id(moved)})
		w.must(err)

		w.Sleep(3 * time.Hour)
		w.Shutdown(0)
		if stored := strings.Join(w.Stored(), "\n"); strings.Contains(stored, id(moved)) || strings.Contains(stored, "due") {
			t.Errorf("after its lifetime the table has\n%s\nwant the moved namespace swept, and no sweep scheduled", stored)
		}
	}, func(c *standalone.Config) {
		c.Limits.Skald.NamespaceTTL = time.Hour
		c.Limits.Relay.Quota = core.ParseQuota("messages-per-day=10")
	})
}

func TestMoveIntoAUsedRelayNamesItsData(t *testing.T) {
	for name, use := range map[string]func(*world) (found string){
		"an admission": func(w *world) string {
			computer := id(w.namespace())
			_, err := w.operator().Admit(w.T.Context(), admin.Request{ID: computer})
			w.must(err)
			return "an admission of " + computer[:len("skald/3fa9c2d1")]
		},
		"a pairing": func(w *world) string {
			h, agent := w.namespaceWith(1)
			agent.post(h.phones[0], w.message(100))
			return "data of " + id(h)[:len("skald/3fa9c2d1")] + ", such as its pairings; stored messages"
		},
		"a rule": func(w *world) string {
			w.quota(admin.Request{Rules: "members=5"})
			return "quota rules"
		},
		"a key": func(w *world) string {
			_, err := webpush.New(w.Node.Database(), webpush.Options{}).PublicKey(w.T.Context())
			w.must(err)
			return "a key for Web Push"
		},
		"many computers": func(w *world) string {
			for range 8 {
				w.namespaceWith(0)
			}
			return "; and 2 more"
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, w *world) {
				var found string
				_, err := w.moveIntoRelay(func() { found = use(w) })
				if !errors.Is(err, move.ErrInUse) || !strings.HasSuffix(err.Error(), found) {
					t.Errorf("In = %v, want ErrInUse that ends with %q", err, found)
				}
			})
		})
	}
}
