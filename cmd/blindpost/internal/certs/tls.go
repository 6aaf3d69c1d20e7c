// Package certs provides the TLS certificates of the relay (self-signed, from files or by ACME) and warns before one expires.
package certs

import (
	"context"
	"crypto/tls"
	"log/slog"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/crypto/acme"

	"blindpost/cmd/blindpost/internal/config"
	"blindpost/shared/settings"
)

// Folder is where certificates are kept, below the data folder.
const Folder = "tls"

// NewTLS makes the TLS configuration for clients, nil for NoTLS. It reads or
// makes the certificate first, so that a wrong certificate is an error at
// start; one by ACME is fetched by [Watch]. ctx ends what ACME needs.
// The hostname of the machine goes into a self-signed certificate; now is the
// clock that it expires by.
func NewTLS(ctx context.Context, v settings.Values, hostname string, now func() time.Time, log *slog.Logger) (*tls.Config, error) {
	c := NewServerTLS()
	dir := filepath.Join(settings.DataDir.Of(v), Folder)
	switch config.TLSSourceOf(v) {
	case config.NoTLS:
		return nil, nil
	case config.FromFiles:
		f, err := FromFiles(v, settings.TLSCert, settings.TLSKey, log)
		if err != nil {
			return nil, err
		}
		c.GetCertificate = f.GetCertificate
	case config.FromACME:
		a, err := newACME(ctx, v, dir, log)
		if err != nil {
			return nil, err
		}
		c.GetCertificate = a.GetCertificate
		c.NextProtos = append(c.NextProtos, acme.ALPNProto)
	default:
		f, err := NewSelfSigned(dir, localNames(hostname), now, log)
		if err != nil {
			return nil, config.ExplainFolderError(v, v.Wrong(settings.DataDir, "%w", err))
		}
		c.GetCertificate = f.GetCertificate
	}
	return c, nil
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
