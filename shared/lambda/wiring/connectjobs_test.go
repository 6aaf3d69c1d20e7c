package wiring_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/coder/websocket"

	"blindpost/internal/test/emulator/inprocess"
	"blindpost/shared/dialect/skald"
)

// Without its timeout job a connection could stay open without authenticating, and without the other it would get no
// challenge.
func TestConnectFailsWithEitherOfItsJobs(t *testing.T) {
	for name, accepted := range map[string][]bool{"the timeout": {false, true, false}, "the challenge": {true, false, false}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := openInBubble(t, inprocess.Options{})
				// These are the two entries of the batch, and the second try of the refused one.
				h.Queues.Fail(func(action string) error {
					if action != "SendMessage" || len(accepted) == 0 {
						return nil
					}
					ok := accepted[0]
					accepted = accepted[1:]
					if !ok {
						return errors.New("InternalError")
					}
					return nil
				})
				dial := func() error {
					ws, _, err := websocket.Dial(t.Context(), h.URL()+skald.Path, &websocket.DialOptions{HTTPClient: h.Client()})
					if err == nil {
						ws.CloseNow()
					}
					return err
				}
				if err := dial(); err == nil || !strings.Contains(err.Error(), "but got 5") {
					t.Errorf("the dial = %v, want a 5xx status", err)
				}
				must(t, dial())
			})
		})
	}
}
