package chat

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"testing"

	"blindpost/internal/test/harness"

	"blindpost/internal/test/rig"
	"blindpost/internal/util/port"
	"blindpost/shared/gateway/server"
	"blindpost/shared/standalone"
)

// localRelay is a relay in this process.
type localRelay struct {
	config standalone.Config
	addr   string
	node   *standalone.Node
	served chan error
}

// testRelay starts a relay and returns it with the file of its certificate.
func testRelay(t *testing.T) (r *localRelay, ca string) {
	t.Helper()
	cert := rig.NewCertificate(t)
	r = &localRelay{addr: port.Reserve(t), served: make(chan error, 1), config: standalone.Config{
		DataDir: rig.DataDir(t), Limits: rig.OpenLimits(), Log: slog.New(slog.DiscardHandler),
		Transport: server.Transport{TLS: &tls.Config{Certificates: []tls.Certificate{cert.Pair}}},
	}}
	r.start(t)
	t.Cleanup(func() { r.stop(t) })
	return r, cert.Cert
}

func (r *localRelay) url(path string) string { return "wss://" + r.addr + path }

func (r *localRelay) start(t *testing.T) {
	t.Helper()
	l, err := net.Listen("tcp", r.addr)
	if err != nil {
		t.Fatal(err)
	}
	node, err := standalone.Open(r.config)
	if err != nil {
		t.Fatal(errors.Join(err, l.Close()))
	}
	r.node = node
	go func() { r.served <- node.Serve(context.Background(), l) }()
}

func (r *localRelay) stop(t *testing.T) {
	t.Helper()
	if r.node == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), harness.Patience)
	defer cancel()
	if err := errors.Join(r.node.Shutdown(ctx, 0), <-r.served); err != nil {
		t.Errorf("failed to stop the relay: %v", err)
	}
	r.node = nil
}

// restart keeps the address, the folder and the certificate.
func (r *localRelay) restart(t *testing.T) {
	t.Helper()
	r.stop(t)
	r.start(t)
}
