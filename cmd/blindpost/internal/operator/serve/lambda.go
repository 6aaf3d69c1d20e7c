//go:build !noaws

package serve

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/operator/certs"
	"blindpost/cmd/blindpost/internal/operator/config"
	"blindpost/shared/gateway/remote/invoke"
	"blindpost/shared/gateway/server"
	"blindpost/shared/metrics"
	"blindpost/shared/settings"
	"blindpost/shared/settings/secret"
)

// serveLambda runs the WebSocket front of the AWS functions until ctx ends.
func serveLambda(ctx context.Context, v settings.Values, args []string, log *slog.Logger) error {
	build := cli.BuildInfo()
	m := metrics.New(metrics.Options{Version: build.Version, Revision: build.Revision, Log: log})
	listener, err := config.Listen(v, settings.Listen)
	if err != nil {
		return err
	}
	callbacks, err := config.Listen(v, settings.CallbackListen)
	if err != nil {
		return errors.Join(err, listener.Close())
	}
	certificates, err := openCertificates(ctx, v, log)
	var callbackCert *certs.Files
	if err == nil {
		callbacks, callbackCert, err = callbackTLS(v, callbacks, certificates.TLS, log)
	}
	var front *invoke.Front
	var shared *secret.Rotating
	if err == nil {
		front, shared, err = newLambdaFront(ctx, v, certificates.TLS, m, log)
	}
	if err != nil {
		return errors.Join(err, listener.Close(), callbacks.Close())
	}
	metricsListener, err := listenForMetrics(v, log)
	if err != nil {
		return errors.Join(err, listener.Close(), callbacks.Close())
	}
	_, stopMetrics := serveMetrics(metricsListener, v, m, http.NotFoundHandler(), log)
	defer stopMetrics()
	// The limits of this front need a restart, and the others are those of the functions.
	reloader := config.NewReloader(v, config.Reparse(args), nil, log)
	reloader.AddFile(settings.TLSCert, withoutContext(certificates.Reread))
	if callbackCert != nil {
		reloader.AddFile(settings.CallbackTLSCert, withoutContext(callbackCert.Reread))
	}
	reloader.AddFile(callbackSecretSetting(v), shared.Reload)
	stopReload := reloadOnHangup(ctx, reloader)
	defer stopReload()

	go keepMemoryLow(ctx, func() {})
	go certificates.Watch(ctx, m)
	at := addresses{main: listener.Addr(), trial: listenForTrial(v, log)}
	defer at.closeTrial()
	go at.serveTrial(ctx, front.Server, log)
	served := make(chan error, 1)
	go func() { served <- front.Serve(ctx, listener, callbacks) }()
	log.Info("serving", "address", listener.Addr().String(), "version", build.Version, "url", publicURL(v, listener.Addr()),
		"lambda", settings.Lambda.Of(v), "frames", cmp.Or(settings.LambdaIngress.Of(v), "function "+settings.LambdaMessage.Of(v)), "callbacks", callbacks.Addr().String(), "callback_url", config.CallbackURL(v),
		"app", appURL(v, listener.Addr()))
	at.logPairCommand(v, log)

	select {
	case err = <-served: // a listener broke
	case <-ctx.Done():
	}
	grace := shutdownGrace + settings.LambdaTimeout.Of(v) // the functions are told of each connection
	return errors.Join(err, shutDown(ctx, front.Shutdown, settings.ShutdownSpread.Of(v), grace, log))
}

func newLambdaFront(ctx context.Context, v settings.Values, clientTLS *tls.Config, m *metrics.Metrics, log *slog.Logger) (*invoke.Front, *secret.Rotating, error) {
	clients := invoke.Clients{Region: settings.LambdaRegion.Of(v)}
	api, err := clients.Lambda(ctx, settings.Lambda.Of(v))
	if err != nil {
		return nil, nil, err
	}
	shared, err := callbackSecret(ctx, v, clients, log)
	if err != nil {
		return nil, nil, err
	}
	so := lambdaServer(v, clientTLS, m, log)
	functions := invoke.Functions{
		Connect: settings.LambdaConnect.Of(v), Message: settings.LambdaMessage.Of(v), Disconnect: settings.LambdaDisconnect.Of(v),
	}
	o := invoke.Options{
		Server: so, Lambda: api, Functions: functions, PathParameter: settings.PathParameter.Of(v), Timeout: settings.LambdaTimeout.Of(v),
		Callback: config.CallbackURL(v), Check: shared.Check, Log: log, Observer: m.Invoke(), WrapHTTP: withApp(v, nil),
	}
	if ingress := settings.LambdaIngress.Of(v); ingress != "" {
		queue, err := clients.SQS(ctx, ingress)
		if err != nil {
			return nil, nil, err
		}
		o.Ingress = queue
		o.IngressURL = ingress
	}
	front, err := invoke.New(o)
	return front, shared, err
}

func lambdaServer(v settings.Values, clientTLS *tls.Config, m *metrics.Metrics, log *slog.Logger) server.Options {
	transport := server.TransportFrom(v)
	transport.TLS = clientTLS
	fitDescriptors(&transport, cli.OpenFiles(), log)
	fitMemory(&transport)
	return server.Options{
		Transport: transport,
		ReadLimit: max(settings.MaxFrame.Of(v), settings.MaxLiveFrame.Of(v)),
		Logger:    log, Observer: m.Front(nil),
	}
}

func callbackSecretSetting(v settings.Values) settings.Key[string] {
	if v.IsSet(settings.CallbackSecretARN) {
		return settings.CallbackSecretARN
	}
	return settings.CallbackSecretFile
}

// callbackSecret reads the secret at once, so that a wrong secret is an error at start.
func callbackSecret(ctx context.Context, v settings.Values, clients invoke.Clients, log *slog.Logger) (*secret.Rotating, error) {
	o, place := secret.Options{Long: true, Log: log}, callbackSecretSetting(v)
	if arn := settings.CallbackSecretARN.Of(v); arn != "" {
		var err error
		if o.Read, err = clients.Secret(ctx, arn); err != nil {
			return nil, v.Wrong(place, "%w", err)
		}
	} else {
		name, ours := config.CallbackSecretFile(v)
		if ours {
			made, err := secret.EnsureFile(name)
			if err != nil {
				return nil, v.Wrong(settings.DataDir, "%w", err)
			}
			if made {
				log.Info("created the callback secret; the functions must be configured with it", "file", name)
			}
		}
		o.Read = secret.File(name)
	}
	shared := secret.New(o)
	if _, err := shared.Current(ctx); err != nil {
		return nil, v.Wrong(place, "%w", err)
	}
	return shared, nil
}

// callbackTLS puts TLS on the listener for callbacks, if there is a certificate for them: one
// of their own, or that of the clients' listener, which ACME has given for the same name. It
// returns the files of their own certificate, if they have one.
func callbackTLS(v settings.Values, l net.Listener, clients *tls.Config, log *slog.Logger) (net.Listener, *certs.Files, error) {
	c := certs.NewServerTLS()
	if settings.CallbackTLSCert.Of(v) == "" {
		if !config.CallbackByACME(v) {
			return l, nil, nil
		}
		c.GetCertificate = clients.GetCertificate
		return tls.NewListener(l, c), nil, nil
	}
	f, err := certs.FromFiles(v, settings.CallbackTLSCert, settings.CallbackTLSKey, time.Now, log)
	if err != nil {
		return l, nil, err
	}
	c.GetCertificate = f.GetCertificate
	return tls.NewListener(l, c), f, nil
}
