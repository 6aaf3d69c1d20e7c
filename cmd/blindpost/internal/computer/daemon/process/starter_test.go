//go:build unix

package process

import (
	"fmt"
	"testing"
	"time"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/internal/app/inbox"
	"blindpost/internal/util/port"
	"blindpost/shared/client/skald"
)

// unlockedStore is a state that needs no file.
type unlockedStore struct{ skald.MemoryStore }

func (*unlockedStore) Close() error { return nil }

// startedServer returns a process with one phone, whose relay is down.
func startedServer(t *testing.T, spawned string) *server {
	s := newServerAt(t, t.TempDir())
	t.Setenv(ipc.SpawnedVariable, spawned)
	t.Cleanup(func() { s.stop(errStopped) })
	s.interactive = s.ctx
	s.routes = newRoutes(ipc.Network{})
	s.config.Settings = statefile.Settings{Relay: "ws://" + port.Reserve(t)}
	phone := skald.PeerState{Key: skald.PublicKey{1}, Exchange: skald.ExchangeKey{9}, Status: skald.StatusAuthorized}
	s.store = &unlockedStore{}
	check(t, s.store.Save(skald.State{Role: skald.RoleAgent, Seed: [32]byte{1}, Peers: []skald.PeerState{phone}}))
	check(t, s.connectAtStart())
	return s
}

// The first envelope of a connection leaves when the inbox calls the function of AfterSending.
func TestTheFirstEnvelopeWaitsForTheCommandThatHasStartedTheProcess(t *testing.T) {
	const header = `{"Protocol":3,"Build":"own",`
	for name, tt := range map[string]struct {
		spawned, call string
		queued        int
	}{
		"a notification":           {"1", header + `"Op":"notify","Queue":true,"Notification":{"body":"x"}}`, 1},
		"a call that fails":        {"1", header + `"Op":"notify","Phones":["nobody"],"Notification":{"body":"x"}}`, 0},
		"another call, still open": {"1", header + `"Op":"` + string(ipc.OpKeepAlive) + `"}`, 0},
		"no call":                  {"1", "not JSON", 0},
		"in the foreground":        {"", "", 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := startedServer(t, tt.spawned)
			released := make(chan inbox.OutboxStatus, 1)
			s.session.inbox.AfterSending(func() { released <- s.session.inbox.Outbox() })
			if tt.call != "" {
				l, err := s.place.Listen()
				check(t, err)
				defer l.Close()
				near, err := s.place.Dial()
				check(t, err)
				defer near.Close()
				far, err := l.AcceptUnix()
				check(t, err)
				fmt.Fprintln(near, tt.call)
				s.tasks.Go(func() { s.serve(far) })
			}
			select {
			case got := <-released:
				if got.Waiting != tt.queued {
					t.Errorf("the envelope was released with %d notifications, want %d", got.Waiting, tt.queued)
				}
			case <-time.After(time.Minute):
				t.Error("the envelope is still held back, want it released")
			}
		})
	}
}
