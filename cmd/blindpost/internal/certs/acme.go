package certs

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/crypto/acme"
	"golang.org/x/crypto/acme/autocert"
	"golang.org/x/net/netutil"

	"blindpost/cmd/blindpost/internal/config"
	"blindpost/cmd/blindpost/internal/dial"
	"blindpost/cmd/blindpost/internal/terminal"
	"blindpost/shared/settings"
)

// acmeCertificates gets certificates from an authority and keeps them.
type acmeCertificates struct {
	manager *autocert.Manager
	domains []string
	log     *slog.Logger
}

// errNotOurs is the answer to a client that asks for another domain. Scanners do
// that all day.
var errNotOurs = errors.New("no certificate for this domain")

// newACME keeps what it gets below dir. It answers HTTP-01 until ctx ends.
func newACME(ctx context.Context, v settings.Values, dir string, log *slog.Logger) (*acmeCertificates, error) {
	directory, domains := settings.ACMEDirectory.Of(v), settings.ACMEDomains.Of(v)
	roots, err := dial.CertPool(settings.ACMERoots.Of(v))
	if err != nil {
		return nil, v.Wrong(settings.ACMERoots, "%w", err)
	}
	binding, err := acmeBinding(v)
	if err != nil {
		return nil, err
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.TLSClientConfig = &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots}
	a := &acmeCertificates{
		domains: domains,
		log:     log,
		manager: &autocert.Manager{
			Prompt:                 autocert.AcceptTOS,
			Cache:                  autocert.DirCache(filepath.Join(dir, acmeFolder(directory))),
			Email:                  settings.ACMEEmail.Of(v),
			ExternalAccountBinding: binding,
			Client: &acme.Client{
				DirectoryURL: directory,
				HTTPClient:   &http.Client{Transport: &acmeWords{next: transport, log: log}, Timeout: time.Minute},
				UserAgent:    "blindpost",
			},
			HostPolicy: func(_ context.Context, host string) error {
				if !slices.Contains(domains, host) {
					return errNotOurs
				}
				return nil
			},
		},
	}
	return a, a.serveHTTP01(ctx, v)
}

// acmeFolder is where the certificates of an authority are kept: those of a staging one must not
// be served when another is named.
func acmeFolder(directory string) string {
	u, err := url.Parse(directory)
	if err != nil || directory == settings.ACMEDirectory.It().Default {
		return "acme"
	}
	return "acme-" + strings.Map(func(r rune) rune {
		if r == '/' || r == ':' {
			return '-'
		}
		return r
	}, u.Host+strings.TrimSuffix(u.Path, "/"))
}

// acmeBinding is what binds the account to one that the owner has with the authority; nil
// if nothing does.
func acmeBinding(v settings.Values) (*acme.ExternalAccountBinding, error) {
	id, name := settings.ACMEKeyID.Of(v), settings.ACMEKeyFile.Of(v)
	if id == "" {
		return nil, nil
	}
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, v.Wrong(settings.ACMEKeyFile, "%w", err)
	}
	plain := strings.NewReplacer("+", "-", "/", "_").Replace(strings.TrimRight(strings.TrimSpace(string(text)), "="))
	key, err := base64.RawURLEncoding.DecodeString(plain)
	if err != nil || len(key) == 0 {
		return nil, v.Wrong(settings.ACMEKeyFile, "it must hold the key of %s in base64, and nothing else", settings.ACMEKeyID)
	}
	return &acme.ExternalAccountBinding{KID: id, Key: key}, nil
}

// GetCertificate is the certificate for a client.
func (a *acmeCertificates) GetCertificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	cert, err := a.manager.GetCertificate(hello)
	if err == nil {
		return cert, nil
	}
	// An unknown name is the client's mistake and is not logged: otherwise any
	// client could fill the log. (The manager refuses invalid names by itself.)
	if slices.Contains(a.domains, strings.ToLower(strings.TrimSuffix(hello.ServerName, "."))) {
		a.log.Warn("failed to get a certificate by ACME", "domain", hello.ServerName, "error", err)
	}
	return nil, fmt.Errorf("failed to get a certificate: %w", err)
}

// acmeWords logs what the authority says when it refuses something. The manager forgets the
// reasons of a challenge that has failed, and says nothing at all about a renewal.
type acmeWords struct {
	next http.RoundTripper
	log  *slog.Logger

	mu sync.Mutex
	// told are the last challenges that were logged: the manager looks at each twice.
	told []string
}

// wordsMost is how much of an answer is looked at, in bytes.
const wordsMost = 64 << 10

func (w *acmeWords) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := w.next.RoundTrip(r)
	if err != nil || !strings.Contains(resp.Header.Get("Content-Type"), "json") {
		return resp, err
	}
	head, broken := io.ReadAll(io.LimitReader(resp.Body, wordsMost))
	rest := resp.Body
	resp.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(head), rest), rest}
	var said struct {
		acmeProblem
		Status     any // a word in an authorization, a number in a problem
		Identifier struct{ Value string }
		Challenges []struct {
			Type  string
			Error *acmeProblem
		}
	}
	// Whoever reads a broken body meets the same error, and nothing of it is logged.
	readable := broken == nil && json.Unmarshal(head, &said) == nil
	if readable && resp.StatusCode >= http.StatusBadRequest && !strings.HasSuffix(said.Type, ":badNonce") { // a nonce is asked for again
		w.log.Warn("the ACME authority refuses a request: "+terminal.SanitizeLine(said.Detail), "type", terminal.SanitizeLine(said.Type), "authority", r.URL.Host)
	}
	for _, c := range said.Challenges {
		if c.Error != nil && said.Status == acme.StatusInvalid && w.isNew(r.URL.Path+" "+c.Type) {
			w.log.Warn("the ACME authority could not verify this relay: "+terminal.SanitizeLine(c.Error.Detail), "domain", terminal.SanitizeLine(said.Identifier.Value),
				"challenge", terminal.SanitizeLine(c.Type), "type", terminal.SanitizeLine(c.Error.Type), "do", acmeAdvice)
		}
	}
	return resp, nil
}

func (w *acmeWords) isNew(challenge string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if slices.Contains(w.told, challenge) {
		return false
	}
	w.told = append(w.told[max(0, len(w.told)-20):], challenge)
	return true
}

const acmeAdvice = "have the name lead to this machine, and port 443 (or 80, with acme-http-listen) reach it from outside"

// acmeProblem is an error as RFC 7807 writes it.
type acmeProblem struct{ Type, Detail string }

// http01Most is how many connections the listener for HTTP-01 takes at a time: a flood there
// takes no descriptor from clients.
const http01Most = 64

// serveHTTP01 answers the authority's challenges on a listener of their own until ctx ends, if
// one is set, and sends everybody else to https.
func (a *acmeCertificates) serveHTTP01(ctx context.Context, v settings.Values) error {
	if settings.ACMEHTTPListen.Of(v) == "" {
		return nil
	}
	l, err := config.Listen(v, settings.ACMEHTTPListen)
	if err != nil {
		return err
	}
	const moment = 5 * time.Second
	answers := a.manager.HTTPHandler(nil)
	srv := &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if host, _, err := net.SplitHostPort(r.Host); err == nil {
				r.Host = host // the manager compares it with the domains
			}
			answers.ServeHTTP(w, r)
		}),
		ReadTimeout: moment, WriteTimeout: moment, IdleTimeout: moment,
		MaxHeaderBytes: 8 << 10, ErrorLog: slog.NewLogLogger(a.log.Handler(), slog.LevelDebug),
	}
	context.AfterFunc(ctx, func() { _ = srv.Close() })
	go func() {
		if err := srv.Serve(netutil.LimitListener(l, http01Most)); err != nil && !errors.Is(err, http.ErrServerClosed) {
			a.log.Error("the listener for HTTP-01 stopped", "error", err)
		}
	}()
	return nil
}
