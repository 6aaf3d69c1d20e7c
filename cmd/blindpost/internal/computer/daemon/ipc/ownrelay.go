package ipc

import (
	"fmt"
	"net/http"
	"os"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/operator/localrelay"
)

// OwnRelayFirst reaches the relay that `blindpost setup` has made on this computer through its private socket, so
// that the commands do not depend on Tailscale. Any other relay is reached through the network.
type OwnRelayFirst struct {
	Relay   string
	Network http.RoundTripper
}

func (t OwnRelayFirst) RoundTrip(req *http.Request) (*http.Response, error) {
	// The record is read for each connection, because setup may write it while this process runs.
	own, _ := localrelay.Load(cli.Env{Environ: os.Environ()})
	if own.URL != t.Relay {
		return t.Network.RoundTrip(req)
	}
	resp, err := own.RoundTrip(req)
	if err == nil {
		return resp, nil
	}
	// The user may have given the relay another data folder since.
	if resp, err := t.Network.RoundTrip(req); err == nil {
		if resp.StatusCode == http.StatusSwitchingProtocols {
			return resp, nil
		}
		_ = resp.Body.Close()
	}
	return nil, &Failure{Text: fmt.Sprintf("the relay on this computer is not running: `%s` starts it", localrelay.RepairCommand())}
}
