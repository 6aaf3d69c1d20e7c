package scenarios

import (
	"net/http"
	"testing"
	"time"

	"blindpost/shared/standalone"
)

// New agents from many addresses use up the connection limit. An established namespace behind one
// address then has the most connections, but it keeps them, and can reconnect later.
func TestSection10_ReserveForMembers(t *testing.T) {
	const places = 20
	inBubble(t, func(t *testing.T, w *world) {
		home := dialOptions{from: "198.51.100.7"}
		h, agent := w.namespaceWith(3)
		agent.close()
		w.Sleep(25 * time.Hour)
		ours := []*peer{h.agent.connect(home)}
		for _, phone := range h.phones {
			ours = append(ours, phone.connect(home))
		}
		for range places - len(ours) {
			w.namespace().agent.connect()
		}
		w.refused(http.StatusServiceUnavailable, dialOptions{})

		for _, p := range ours {
			p.close()
			w.Sleep(5 * time.Second)
			w.namespace().agent.connect()
		}
		w.refused(http.StatusServiceUnavailable, dialOptions{})
		h.agent.connect(home)
		h.phones[0].connect(home).wantOnlineSet(t, h.agent, h.phones[0])
	}, func(cfg *standalone.Config) { cfg.Transport.MaxConns = places })
}
