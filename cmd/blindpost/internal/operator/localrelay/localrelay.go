// Package localrelay describes the relay that `blindpost setup` runs on this computer behind
// Tailscale: where its files are, how the commands reach it through its private socket, and how to
// diagnose it.
package localrelay

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/internal/util/textfile"
	"blindpost/internal/util/unixsocket"
)

const (
	// SocketName is the socket in the data folder at which the relay serves its own user.
	SocketName = "relay.sock"
	// SystemdUnit is the relay's service on Linux.
	SystemdUnit = "blindpost-relay.service"
	// LaunchdLabel is the relay's service on macOS.
	LaunchdLabel = "blindpost.relay"
)

// Loopback is the address that the relay sees for a connection through its socket.
func Loopback() netip.Addr { return netip.AddrFrom4([4]byte{127, 0, 0, 1}) }

// LaunchdLog is where launchd writes the relay's log.
func LaunchdLog(home string) string {
	return filepath.Join(home, "Library", "Logs", "blindpost-relay.log")
}

// SettingsFile is the relay's YAML file. Setup writes it once, and leaves it to the user afterwards.
func SettingsFile(e cli.Env) string { return besideState(e, "relay.yaml") }

// RecordFile holds the [Record].
func RecordFile(e cli.Env) string { return besideState(e, "relay.json") }

func besideState(e cli.Env, name string) string {
	state := e.StateFile("ask")
	if state == "" {
		return ""
	}
	return filepath.Join(filepath.Dir(state), name)
}

// Record is what setup stores about its relay. It is kept apart from the state files, so that it
// applies to every state on this computer with this URL, and is never exported.
type Record struct {
	// URL is the address in the tailnet, as stored in state files and on phones.
	URL string `json:"url"`
	// Listen is the loopback address to which Tailscale forwards.
	Listen  string `json:"listen"`
	DataDir string `json:"data_dir"`
	// Program is what the service runs, and Build its version when setup last started it.
	Program string `json:"program"`
	Build   string `json:"build"`
}

// Load returns the record, which is empty if there is none.
func Load(e cli.Env) (Record, error) {
	var r Record
	doc, err := textfile.Read(RecordFile(e), textfile.MaxSettings)
	if errors.Is(err, fs.ErrNotExist) {
		return r, nil
	}
	if err == nil {
		err = json.Unmarshal(doc, &r)
	}
	if err != nil {
		return Record{}, fmt.Errorf("failed to read %s: %w", RecordFile(e), err)
	}
	return r, nil
}

// Find returns the record if url is the address of this computer's relay. Earlier releases of setup
// wrote no record, so if none matches, Find asks Tailscale whether url leads to the relay of the
// settings file.
func Find(ctx context.Context, e cli.Env, url string) (Record, bool) {
	if url == "" {
		return Record{}, false
	}
	if r, _ := Load(e); r.URL == url {
		return r, true
	}
	if _, err := os.Stat(SettingsFile(e)); err != nil {
		return Record{}, false
	}
	own, err := ReadSettings(SettingsFile(e))
	if err != nil {
		return Record{}, false
	}
	r := Record{URL: url, Listen: own.Listen, DataDir: own.DataDir}
	t, err := FindTailscale(e)
	if err != nil {
		return Record{}, false
	}
	served, err := t.ServeConfig(ctx)
	return r, err == nil && served.forwards(r)
}

// RoundTrip makes a request through the relay's socket, in the role of the proxy.
func (r Record) RoundTrip(original *http.Request) (*http.Response, error) {
	request := original.Clone(original.Context())
	request.URL.Scheme = "http"
	request.Header.Set("X-Forwarded-Proto", "https")
	request.Header.Set("X-Forwarded-For", Loopback().String())
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return unixsocket.Dial(ctx, r.DataDir, SocketName)
	}}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	response.Request = original
	return response, nil
}

// readyTimeout is how long the relay may take before it counts as hung.
const readyTimeout = 10 * time.Second

// Ready returns nil if the relay says at its socket that it is ready.
func (r Record) Ready(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://localhost/readyz", nil)
	if err != nil {
		return err
	}
	response, err := r.RoundTrip(request)
	if err != nil {
		return errors.New("it does not answer")
	}
	defer response.Body.Close()
	return dial.CheckAnswer(response)
}
