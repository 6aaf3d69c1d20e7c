package serve

import (
	"context"
	"errors"
	"log/slog"

	"blindpost/cmd/blindpost/internal/operator/certs"
	"blindpost/cmd/blindpost/internal/operator/config"
	"blindpost/internal/util/textfile"
	"blindpost/shared/dialect/aelos"
	"blindpost/shared/dialect/agentknock"
	"blindpost/shared/push/gateway"
	"blindpost/shared/push/provider"
	"blindpost/shared/settings"
	"blindpost/shared/settings/secret"
	"blindpost/shared/standalone"
)

// relayFiles are the files that the settings of a standalone relay name, apart from its
// certificates.
type relayFiles struct {
	// rereads are for a reload, by the setting that names the file.
	rereads map[*settings.Setting]func(context.Context) (bool, error)
}

// readFiles reads the files into cfg, and returns the mistakes in all of them. It writes
// nothing and opens no connection.
func readFiles(ctx context.Context, v settings.Values, pushes provider.Providers, cfg *standalone.Config, log *slog.Logger) (relayFiles, error) {
	f := relayFiles{rereads: pushes.Reloads()}
	cfg.Pusher = pushes
	var secrets *secret.Rotating
	var aelosErr, rootsErr error
	cfg.Aelos, secrets, aelosErr = nodeAelos(v, log)
	if secrets != nil {
		f.rereads[settings.AelosSecretFile.It()] = secrets.Reload
	}
	clients, clientsErr := gatewayClients(ctx, v, log)
	if clients != nil {
		f.rereads[settings.PushGatewayClientsFile.It()] = clients.Reload
		cfg.GatewayClients = clients.All
	}
	cfg.Attestation, rootsErr = agentknock.AttestationFrom(v)
	return f, errors.Join(aelosErr, rootsErr, pushes.Read(ctx, v), clientsErr)
}

// reloader returns a Reloader for the settings in args and for these files.
func (f relayFiles) reloader(v settings.Values, args []string, certificates *certs.Server, setLimits func(standalone.Limits), log *slog.Logger) *config.Reloader {
	r := config.NewReloader(v, config.Reparse(args), func(next settings.Values) { setLimits(standalone.LimitsFrom(next)) }, log)
	r.AddFile(settings.TLSCert, withoutContext(certificates.Reread))
	for s, reread := range f.rereads {
		r.AddFile(s, reread)
	}
	return r
}

// nodeAelos turns the settings into what standalone runs, and checks that there is a
// secret.
func nodeAelos(v settings.Values, log *slog.Logger) (standalone.Aelos, *secret.Rotating, error) {
	file := settings.AelosSecretFile.Of(v)
	if file == "" {
		return standalone.Aelos{}, nil, nil
	}
	secrets := secret.New(secret.Options{Read: secret.File(file), Check: aelos.CheckSecrets, Log: log.With("setting", settings.AelosSecretFile.Name)})
	if _, err := secrets.All(context.Background()); err != nil {
		return standalone.Aelos{}, nil, v.Wrong(settings.AelosSecretFile, "%w", err)
	}
	controller, err := aelos.ControllerFrom(v)
	return standalone.Aelos{Secrets: secrets.All, Path: settings.AelosPath.Of(v), Controller: controller, Reread: secrets.Reread}, secrets, err
}

// gatewayClients reads the clients of the push gateway. It returns nil if the gateway is off.
func gatewayClients(ctx context.Context, v settings.Values, log *slog.Logger) (*secret.Rotating, error) {
	file := settings.PushGatewayClientsFile.Of(v)
	if file == "" {
		return nil, nil
	}
	log = log.With("setting", settings.PushGatewayClientsFile.Name)
	warned := false // under the lock of clients
	clients := secret.New(secret.Options{Read: secret.FileUpTo(file, textfile.MaxClients), Log: log, Split: func(text string) ([]string, error) {
		words, err := gateway.SplitClients(text)
		if len(words) == 0 && !warned {
			log.Warn("the push gateway has no client, and refuses every request")
		}
		warned = len(words) == 0
		return words, err
	}})
	if _, err := clients.All(ctx); err != nil {
		return nil, v.Wrong(settings.PushGatewayClientsFile, "%w", err)
	}
	return clients, nil
}

// withoutContext adapts the reading of certificates to a reload.
func withoutContext(reread func() (bool, error)) config.Reread {
	return func(context.Context) (bool, error) { return reread() }
}
