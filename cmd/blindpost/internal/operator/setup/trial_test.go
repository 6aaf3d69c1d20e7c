//go:build linux

package setup

import (
	"os"
	"testing"

	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/internal/test/rig"
	"blindpost/internal/util/port"
)

// The pair command that v0.7.0 printed for a trial used the default state.
func TestATrialInTheDefaultStateIsNotKept(t *testing.T) {
	t.Parallel()
	m := newMachine(t, rig.NewCertificate(t))
	trial := m.start("serve", "--listen", "127.0.0.1:0", "--metrics-listen", "off", "--data-dir", t.TempDir(), "--try-listen", "127.0.0.1:0")
	s := m.start("pair", "--relay", trial.Expect(`http://localhost:\d+`), "--yes", "--name", "Browser")
	m.scan(s)
	s.Ends(0)
	m.start("setup", "--yes", "--no-test").Ends(0).Says("only a trial") // scripts keep working
	trial.Signal(os.Kill)
	trial.Wait()

	m.start("setup", "--yes").Ends(1).Says("only a trial")

	address := port.Reserve(t)
	m.serve(address)
	s = m.startInTerminal("setup", "--no-test")
	s.Answer(`only a trial[\s\S]*The recommended choice[\s\S]*Where should it run\?`, "4")
	s.Answer(`address\?`, address)
	s.Answer(`Remove that pairing once the new relay works\? \[Y/n\]`, "")
	s.Answer(`Removed Browser[\s\S]*phone at hand`, "")
	phone := m.scan(s)
	s.Answer("y or n", "y")
	phone.Wake()
	fits(t, s.Ends(0).Omits("keep that"))
	m.start("ask", "At the real relay?").Ends(0)
}

func TestHasTrial(t *testing.T) {
	for stored, want := range map[statefile.Settings]bool{
		{}:                                    false,
		{Relay: "ws://localhost:21843/v1/ws"}: true,
		{Relay: "ws://[::1]:21843/v1/ws", PublicURL: "ws://localhost:9000/v1/ws"}:   true,
		{Relay: "ws://localhost:21844/prod", AppURL: "http://localhost:21844/app/"}: true,
		{Relay: "wss://localhost:8443/v1/ws"}:                                       false,
		{Relay: "ws://127.0.0.1:8080/v1/ws", PublicURL: "wss://a.example/v1/ws"}:    false,
	} {
		if got := (&setup{stored: stored}).hasTrial(); got != want {
			t.Errorf("hasTrial() with %+v = %v, want %v", stored, got, want)
		}
	}
}
