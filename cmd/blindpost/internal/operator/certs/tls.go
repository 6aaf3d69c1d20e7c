// Package certs provides the TLS certificates of the relay (self-signed, from files or by ACME) and warns before one expires.
//
// It speaks ACME through acmez, on a schedule of its own. autocert orders certificates from inside handshakes, and lacks
// ACME's renewal information (ARI). certmagic adds nine more modules, and retries faster than Let's Encrypt allows.
package certs

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"path/filepath"
	"strings"
	"time"

	"github.com/mholt/acmez/v3"

	"blindpost/cmd/blindpost/internal/operator/config"
	"blindpost/shared/settings"
)

// Folder is where certificates are kept, below the data folder.
const Folder = "tls"

// Server holds the certificates that clients get.
type Server struct {
	// TLS is the configuration of the listener for clients; nil if a proxy ends TLS.
	TLS *tls.Config

	source source
	advice string // what to do about an expiring certificate
	now    func() time.Time
	log    *slog.Logger
}

// source is where certificates come from.
type source interface {
	GetCertificate(*tls.ClientHelloInfo) (*tls.Certificate, error)
	inUse() []namedLeaf
}

// namedLeaf is a certificate in use.
type namedLeaf struct {
	domain string            // empty if one certificate serves all names
	leaf   *x509.Certificate // nil if the domain has none yet
}

// Open reads or makes the certificate, so that a wrong one is an error at start. Certificates by
// ACME are ordered only by [Server.Watch]. ctx ends the listener for HTTP-01. The hostname of the
// machine goes into a self-signed certificate; now is the clock that certificates expire by.
func Open(ctx context.Context, v settings.Values, hostname string, now func() time.Time, log *slog.Logger) (*Server, error) {
	s := &Server{TLS: NewServerTLS(), now: now, log: log}
	switch config.TLSSourceOf(v) {
	case config.NoTLS:
		return &Server{}, nil
	case config.FromFiles:
		f, err := FromFiles(v, settings.TLSCert, settings.TLSKey, now, log)
		if err != nil {
			return nil, err
		}
		s.source = f
		s.advice = "put a new one into the files of tls-cert and tls-key, which are reloaded automatically"
	case config.FromACME:
		a, err := newACME(v, now, log)
		if err == nil {
			err = a.serveHTTP01(ctx, v)
		}
		if err != nil {
			return nil, err
		}
		s.source = a
		s.advice = "the relay renews it by ACME, so check the log for earlier errors, and that port 443 is reachable from outside"
		s.TLS.NextProtos = append(s.TLS.NextProtos, acmez.ACMETLS1Protocol)
	default:
		own, err := NewSelfSigned(filepath.Join(settings.DataDir.Of(v), Folder), localNames(hostname), now, log)
		if err != nil {
			return nil, config.ExplainFolderError(v, v.Wrong(settings.DataDir, "%w", err))
		}
		s.source = own
		s.advice = "the relay renews it automatically, so check the log for earlier errors"
	}
	s.TLS.GetCertificate = s.source.GetCertificate
	return s, nil
}

// Reread is [Files.Reread] for tls-cert and tls-key. With another source it does nothing; in
// particular, a reload starts no ACME order.
func (s *Server) Reread() (changed bool, err error) {
	if f, ok := s.source.(*Files); ok {
		return f.Reread()
	}
	return false, nil
}

// Check reads the certificate files that the settings name, and returns the error that a start
// would. It logs a warning for a certificate that clients refuse or soon will, because the relay
// starts with that too. It writes nothing and opens no connection.
func Check(v settings.Values, now func() time.Time, log *slog.Logger) error {
	quiet := slog.New(slog.DiscardHandler)
	checkFiles := func(cert, key settings.Key[string]) error {
		f, err := FromFiles(v, cert, key, now, quiet)
		if err != nil {
			return err
		}
		if problem := Problem(f.cert.Leaf, now()); problem != "" {
			log.Warn(problem, "setting", cert.Name, "expires", f.cert.Leaf.NotAfter.UTC().Format(time.RFC3339))
		}
		return nil
	}
	var err error
	switch config.TLSSourceOf(v) {
	case config.FromFiles:
		err = checkFiles(settings.TLSCert, settings.TLSKey)
	case config.FromACME:
		_, err = newACME(v, now, quiet)
	default:
	}
	if err == nil && settings.Lambda.Of(v) != "" && settings.CallbackTLSCert.Of(v) != "" {
		err = checkFiles(settings.CallbackTLSCert, settings.CallbackTLSKey)
	}
	return err
}

// NewServerTLS is what all our listeners with TLS have in common.
func NewServerTLS() *tls.Config {
	// HTTP/2 is not offered: its connections cannot become WebSockets here.
	c := &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: []string{"http/1.1"}}
	for _, suite := range tls.CipherSuites() {
		if !strings.Contains(suite.Name, "_CBC_") {
			c.CipherSuites = append(c.CipherSuites, suite.ID) // those of TLS 1.3 mean nothing here
		}
	}
	return c
}
