package localrelay

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/internal/util/unixsocket"
)

// A relay on a full disk ends the connections of computers, but must not be restarted.
func TestARelayThatIsNotReadyIsNotCalledStopped(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	home := t.TempDir()
	t.Setenv("PATH", home) // so that the machine's own tailscale and loginctl are not asked
	e := cli.Env{Environ: []string{"HOME=" + home, "XDG_CONFIG_HOME=" + home, "PATH=" + home}}
	r := Record{URL: "wss://desk.example.ts.net/v1/ws", DataDir: t.TempDir(), Program: os.Args[0]}
	record, err := json.Marshal(r)
	must(err)
	must(os.MkdirAll(filepath.Dir(RecordFile(e)), 0o700))
	must(os.WriteFile(RecordFile(e), record, 0o600))
	relay := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	must(relay.Listener.Close())
	relay.Listener, err = unixsocket.Listen(r.DataDir, SocketName)
	must(err)
	relay.Start()

	want := func(connected bool, kind, not string) {
		t.Helper()
		var kinds []string
		for _, fault := range Diagnose(t.Context(), e, r.URL, connected) {
			kinds = append(kinds, fault.Kind)
		}
		if !slices.Contains(kinds, kind) || slices.Contains(kinds, not) {
			t.Errorf("Diagnose = %q, want %s and not %s", kinds, kind, not)
		}
	}
	want(false, NotReady, Stopped)
	want(true, NotReady, Stopped)
	relay.Close()
	want(false, Stopped, NotReady)
	want(true, Unreachable, Stopped) // the caller has reached it in another way
}
