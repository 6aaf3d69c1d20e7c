package serve

import (
	"context"
	"log/slog"
	"net"
	"strings"

	"blindpost/internal/app/webapp/browser"
	"blindpost/internal/util/trylisten"
	"blindpost/shared/dialect/skald"
	"blindpost/shared/gateway/server"
	"blindpost/shared/settings"
)

// addresses says where clients reach the relay.
type addresses struct {
	main    net.Addr
	trial   *trylisten.Listener // nil if try-listen is off or unavailable
	metrics net.Addr            // nil if metrics-listen is off or unavailable
}

// listenForTrial opens the listener of try-listen, a loopback port without TLS for trying the relay without a trusted
// certificate. It returns nil if that is off or fails. A failure is only a warning, because the relay works without it.
func listenForTrial(v settings.Values, log *slog.Logger) *trylisten.Listener {
	address := settings.TryListen.Of(v)
	if address == "" {
		return nil
	}
	l, err := trylisten.Listen(address)
	if err != nil {
		log.Warn("starting without try-listen", "error", err)
		return nil
	}
	l.Serves = isTrialPath
	return l
}

// isTrialPath allows what the web app and this computer's commands need. The other protocols send bearer tokens, and
// always require TLS.
func isTrialPath(path string) bool {
	switch path {
	case "/", "/healthz", skald.Path:
		return true
	}
	return strings.HasPrefix(path+"/", browser.AppPath) || strings.HasPrefix(path+"/", browser.Path)
}

// logPairCommand is for a trial without a terminal, whose web app refers to the command that the relay has printed.
func (a addresses) logPairCommand(v settings.Values, log *slog.Logger) {
	if a.trial != nil {
		log.Info("to pair this computer's browser, run this command", "command", pairCommand(v, a))
	}
}

func (a addresses) serveTrial(ctx context.Context, front *server.Server, log *slog.Logger) {
	if a.trial == nil {
		return
	}
	if err := front.Serve(ctx, a.trial); err != nil {
		log.Error("try-listen is no longer served", "error", err)
	}
}

func (a addresses) closeTrial() {
	if a.trial != nil {
		_ = a.trial.Close() // after a successful start, the server has already closed it
	}
}
