package scenarios

import (
	"testing"
	"time"

	"blindpost/internal/test/bubble"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// The time for which the relay is off does not count against a namespace, however briefly it has run.
func TestPairingsOutlastAShortRunAndALongPause(t *testing.T) {
	stop := func(w *world) { w.Shutdown(0) }
	for name, end := range map[string]func(*world){
		"it is stopped": stop,
		"it crashes":    func(w *world) { w.Crash() },
		"it is a release that has written no heartbeat": func(w *world) {
			_, err := w.Node.Database().Write(w.T.Context(), table.Op{Action: table.Delete, Key: core.HeartbeatKey})
			w.must(err)
			stop(w)
		},
		"many short runs follow the pause": func(w *world) {
			stop(w)
			w.Sleep(100 * bubble.Day)
			for range 70 {
				w.Open()
				stop(w)
				w.Sleep(20 * time.Minute)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(_ *testing.T, w *world) {
				w.Loud = true // the relay warns that it was away
				h, agent := w.namespaceWith(1)
				agent.close()
				w.Sleep(30 * time.Second)
				end(w)

				w.Sleep(100 * bubble.Day)
				w.Open()
				w.Sleep(2 * time.Minute) // the sweeper has been by
				h.phones[0].connect().close()

				w.Sleep(7 * bubble.Day)
				h.phones[0].authenticate().wantRefusal("not_found")
			})
		})
	}
}
