package relaytest

import (
	"context"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
)

// Refuser is a protocol that refuses every connection to /hall in Connect.
type Refuser struct{ core.Dialect }

func (Refuser) Name() string { return "refuser" }

func (Refuser) Features() core.Features { return core.Features{} }
func (Refuser) Serves(path string) bool { return path == "/hall" }

func (Refuser) Connect(_ context.Context, _ *core.Conn, e gateway.ConnectEvent) (gateway.ConnectResult, error) {
	if e.Conn == "fails" {
		return gateway.ConnectResult{}, ErrTrouble
	}
	return core.Refuse(403, "no", "no", 0), nil
}
