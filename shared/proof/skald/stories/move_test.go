package stories

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"blindpost/shared/standalone"
	"blindpost/shared/table/mem"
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
			t.Errorf("got %s, want the stored message", describe(f))
		}
	}, func(c *standalone.Config) { c.Limits.Skald.NamespaceTTL = time.Hour })
}
