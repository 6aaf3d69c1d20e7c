package main

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"blindpost/internal/util/trylisten"
	"blindpost/shared/settings"
)

const (
	defaultPort    = "21844"
	defaultAddress = "127.0.0.1:" + defaultPort
	anyPort        = "127.0.0.1:0"
)

// ownVariables are not passed to the functions, which would refuse them. The first five configure the endpoint and the
// table, and the others may be in the user's shell for the commands.
var ownVariables = []string{
	"TRY_LISTEN", "LISTEN", "TLS_CERT", "TLS_KEY", "DYNAMO_ENDPOINT",
	"SECRET", "SECRET_FILE", "HOOK", "DATA_DIR", "CALLBACK_SECRET_FILE",
}

func splitEnviron(environ []string) (own map[string]string, rest []string) {
	own = map[string]string{}
	for _, entry := range environ {
		name, value, _ := strings.Cut(entry, "=")
		if short, ok := strings.CutPrefix(name, settings.Prefix); ok && slices.Contains(ownVariables, short) {
			own[short] = value
		} else {
			rest = append(rest, entry)
		}
	}
	return own, rest
}

// endpoint is the loopback port of the WebSocket API and the web app.
type endpoint struct {
	listener *trylisten.Listener
	origin   string
	certFile string      // "" without TLS
	tls      *tls.Config // nil without TLS
	http     *http.Server
	// isStable says that the next run with the same variables will have the same origin.
	isStable bool
}

func listen(own map[string]string, stderr io.Writer) (*endpoint, error) {
	if own["TLS_CERT"] != "" || own["TLS_KEY"] != "" {
		return listenTLS(own)
	}
	if own["LISTEN"] != "" || own["TRY_LISTEN"] == "off" {
		return nil, errors.New("BLINDPOST_TLS_CERT and BLINDPOST_TLS_KEY must be set for BLINDPOST_LISTEN, or if BLINDPOST_TRY_LISTEN is off")
	}
	address := cmp.Or(own["TRY_LISTEN"], defaultAddress)
	l, err := trylisten.Listen(address)
	if err != nil && trylisten.IsAddress(address) {
		fmt.Fprintf(stderr, "Using another port: %v\n", err)
		l, err = trylisten.Listen(anyPort)
	}
	if err != nil {
		return nil, fmt.Errorf("BLINDPOST_TRY_LISTEN: %w", err)
	}
	return &endpoint{listener: l, origin: l.Origin(), isStable: isAt(l, address)}, nil
}

func listenTLS(own map[string]string) (*endpoint, error) {
	pair, err := tls.LoadX509KeyPair(own["TLS_CERT"], own["TLS_KEY"])
	if err != nil {
		return nil, fmt.Errorf("BLINDPOST_TLS_CERT and BLINDPOST_TLS_KEY must name a certificate and its key: %w", err)
	}
	certFile, err := filepath.Abs(own["TLS_CERT"])
	if err != nil {
		return nil, err
	}
	address := cmp.Or(own["LISTEN"], defaultAddress)
	l, err := trylisten.Listen(address)
	if err != nil {
		return nil, fmt.Errorf("BLINDPOST_LISTEN: %w", err)
	}
	origin := "https://" + l.Addr().String()
	if pair.Leaf.VerifyHostname("localhost") == nil {
		origin = "https" + strings.TrimPrefix(l.Origin(), "http")
	}
	config := &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12}
	return &endpoint{listener: l, origin: origin, certFile: certFile, tls: config, isStable: isAt(l, address)}, nil
}

// isAt reports whether l has the port that address names, and not one that the system has chosen.
func isAt(l net.Listener, address string) bool { return strings.HasSuffix(address, ":"+portOf(l)) }

func (e *endpoint) serve(handler http.Handler) {
	loopback := e.listener
	var l net.Listener = loopback
	if e.tls != nil {
		l = tls.NewListener(l, e.tls)
	}
	server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if e.tls != nil || loopback.Allows(w, r) {
			handler.ServeHTTP(w, r)
		}
	})}
	e.http = server
	go func() { _ = server.Serve(l) }() // it ends with close
}

// webSocketOrigin returns the URL, without a path, of a port on the endpoint's host.
func (e *endpoint) webSocketOrigin(port string) string {
	withoutPort := e.origin[:strings.LastIndex(e.origin, ":")]
	return "ws" + strings.TrimPrefix(withoutPort, "http") + ":" + port
}

func portOf(l net.Listener) string {
	_, port, _ := net.SplitHostPort(l.Addr().String()) // a TCP address always has both parts
	return port
}

// isForwarded reports whether a browser has reached the trial through another port, as with ssh -L.
func (e *endpoint) isForwarded(r *http.Request) bool {
	_, port, err := net.SplitHostPort(r.Host)
	return err == nil && e.tls == nil && !strings.HasSuffix(e.origin, ":"+port)
}

// close refuses new connections. It does not end WebSockets.
func (e *endpoint) close() {
	if e.http != nil {
		_ = e.http.Close()
	}
	_ = e.listener.Close()
}

// reopen serves at the same address after close.
func (e *endpoint) reopen(handler http.Handler) error {
	l, err := trylisten.Listen(e.listener.Addr().String())
	if err != nil {
		return err
	}
	e.listener = l
	e.serve(handler)
	return nil
}
