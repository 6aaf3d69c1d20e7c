package stories

import (
	"net/http"
	"testing"
	"time"

	"blindpost/shared/standalone"
)

// Strangers from many addresses take all places. A household behind one address has the most
// connections then. It has history, so it stays, and it finds a place when it comes back.
func TestSection10_ReserveForMembers(t *testing.T) {
	const places = 20
	inBubble(t, func(t *testing.T, w *world) {
		home := line{from: "198.51.100.7"}
		h, agent := w.householdWith(3)
		agent.close()
		w.Sleep(25 * time.Hour)
		ours := []*peer{h.agent.connect(home)}
		for _, phone := range h.phones {
			ours = append(ours, phone.connect(home))
		}
		for range places - len(ours) {
			w.household().agent.connect()
		}
		w.refused(http.StatusServiceUnavailable, line{})

		for _, p := range ours {
			p.close()
			w.Sleep(5 * time.Second)
			w.household().agent.connect()
		}
		w.refused(http.StatusServiceUnavailable, line{})
		h.agent.connect(home)
		h.phones[0].connect(home).askPresenceIs(t, h.agent, h.phones[0])
	}, func(cfg *standalone.Config) { cfg.Transport.MaxConns = places })
}
