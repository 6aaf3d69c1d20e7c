package certs

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"blindpost/internal/util/atomicfile"
	"blindpost/internal/util/pemfile"
	"blindpost/internal/util/textfile"
)

// A self-signed certificate lives for a year, which all clients accept, and is
// replaced when less than a month is left.
const (
	selfSignedLife  = 365 * 24 * time.Hour
	selfSignedRenew = 30 * 24 * time.Hour
	selfSignedRetry = time.Minute // after a failure, so that not every handshake tries
)

// Files in the certificate folder. The first holds certificate and key and is
// what counts: one file is replaced in one step. The second is a copy of the
// certificate alone, to hand to clients that shall trust it.
const (
	selfSignedFile   = "localhost.pem"
	SelfSignedPublic = "localhost.crt"
)

// selfSigned provides a self-signed certificate for this machine, and renews it.
type selfSigned struct {
	dir   string
	names []string
	now   func() time.Time
	log   *slog.Logger

	mu    sync.Mutex
	cert  *tls.Certificate
	tried time.Time // when a replacement failed
}

// localNames are the names of this machine for a certificate: loopback, and the
// host name, if it can stand in a certificate.
func localNames(hostname string) []string {
	names := []string{"localhost", "127.0.0.1", "::1"}
	hostname = strings.ToLower(strings.TrimSuffix(hostname, "."))
	if slices.Contains(names, hostname) || len(hostname) > 253 {
		return names
	}
	for label := range strings.SplitSeq(hostname, ".") {
		if !isLabel(label) {
			return names
		}
	}
	return append(names, hostname)
}

// isLabel reports whether l can stand between two dots of a host name.
func isLabel(l string) bool {
	const letters = "abcdefghijklmnopqrstuvwxyz0123456789-"
	return l != "" && len(l) <= 63 && l[0] != '-' && l[len(l)-1] != '-' && strings.Trim(l, letters) == ""
}

// NewSelfSigned reads the certificate in dir, or makes one.
func NewSelfSigned(dir string, names []string, now func() time.Time, log *slog.Logger) (*selfSigned, error) {
	s := &selfSigned{dir: dir, names: names, now: now, log: log}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("failed to create the certificate folder: %w", err)
	}
	cert, err := s.read()
	switch {
	case errors.Is(err, fs.ErrNotExist):
		log.Info("creating a self-signed certificate", "names", names)
	case err != nil:
		log.Warn("replacing a certificate that cannot be used", "error", err)
	case !s.fits(cert):
		log.Info("replacing a certificate that expires soon or has the wrong names", "names", names)
	default:
		s.cert = cert
		return s, s.publish(cert)
	}
	if s.cert, err = s.create(); err != nil {
		return nil, err
	}
	return s, nil
}

// GetCertificate returns the certificate, and makes a new one when it expires soon.
func (s *selfSigned) GetCertificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fits(s.cert) || s.now().Sub(s.tried).Abs() < selfSignedRetry {
		return s.cert, nil
	}
	fresh, err := s.create()
	if err != nil {
		s.tried = s.now()
		s.log.Error("failed to replace the self-signed certificate", "error", err)
		return s.cert, nil
	}
	s.log.Info("replaced the self-signed certificate", "expires", fresh.Leaf.NotAfter)
	s.cert = fresh
	return fresh, nil
}

func (s *selfSigned) inUse() []namedLeaf {
	cert, _ := s.GetCertificate(nil) // it never fails
	return []namedLeaf{{leaf: cert.Leaf}}
}

// fits reports whether a certificate has our names and lives long enough.
func (s *selfSigned) fits(c *tls.Certificate) bool {
	now := s.now()
	if now.Before(c.Leaf.NotBefore) || c.Leaf.NotAfter.Sub(now) < selfSignedRenew {
		return false
	}
	return !slices.ContainsFunc(s.names, func(n string) bool { return c.Leaf.VerifyHostname(n) != nil })
}

// read reads the certificate, and makes its file private: it holds the key.
func (s *selfSigned) read() (*tls.Certificate, error) {
	name := filepath.Join(s.dir, selfSignedFile)
	f, err := pemfile.Read(name)
	if err != nil {
		return nil, fmt.Errorf("failed to read the self-signed certificate: %w", err)
	}
	c, err := pemfile.KeyPair(f, f)
	if err != nil {
		return nil, fmt.Errorf("failed to read the self-signed certificate: %w", err)
	}
	if err := os.Chmod(name, 0o600); err != nil {
		return nil, fmt.Errorf("failed to protect the key of the self-signed certificate: %w", err)
	}
	return c, nil
}

// create makes a certificate and puts it into the folder.
func (s *selfSigned) create() (*tls.Certificate, error) {
	certPEM, keyPEM, err := MakeSelfSigned(s.names, s.now())
	if err != nil {
		return nil, fmt.Errorf("failed to create a certificate: %w", err)
	}
	c, err := tls.X509KeyPair(certPEM, keyPEM)
	if err != nil {
		return nil, fmt.Errorf("failed to create a certificate: %w", err)
	}
	if err := writeFile(filepath.Join(s.dir, selfSignedFile), slices.Concat(certPEM, keyPEM), 0o600); err != nil {
		return nil, err
	}
	return &c, s.publish(&c)
}

// publish keeps the public copy equal to the certificate.
func (s *selfSigned) publish(c *tls.Certificate) error {
	name := filepath.Join(s.dir, SelfSignedPublic)
	want := EncodePEM("CERTIFICATE", c.Leaf.Raw)
	if have, err := textfile.Read(name, textfile.MaxPEM); err == nil && bytes.Equal(have, want) {
		return nil
	}
	return writeFile(name, want, 0o644)
}

// MakeSelfSigned makes a key and a certificate for the names.
func MakeSelfSigned(names []string, now time.Time) (certPEM, keyPEM []byte, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	t := &x509.Certificate{ // package x509 draws the serial number
		Subject:               pkix.Name{Organization: []string{"Blindpost"}, CommonName: names[0]},
		NotBefore:             now.Add(-time.Hour), // for clients whose clock is late
		NotAfter:              now.Add(selfSignedLife),
		KeyUsage:              x509.KeyUsageDigitalSignature,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		BasicConstraintsValid: true,
	}
	for _, n := range names {
		if ip := net.ParseIP(n); ip != nil {
			t.IPAddresses = append(t.IPAddresses, ip)
		} else {
			t.DNSNames = append(t.DNSNames, n)
		}
	}
	cert, err := x509.CreateCertificate(rand.Reader, t, t, key.Public(), key)
	if err != nil {
		return nil, nil, err
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, nil, err
	}
	return EncodePEM("CERTIFICATE", cert), EncodePEM("PRIVATE KEY", keyDER), nil
}

// EncodePEM makes one PEM block of this kind, such as CERTIFICATE.
func EncodePEM(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

// writeFile replaces a file in one step: a reader gets the old content or the
// new one, also after a crash.
func writeFile(name string, data []byte, mode fs.FileMode) error {
	if err := atomicfile.Write(name, data, mode); err != nil {
		return fmt.Errorf("failed to write %s: %w", filepath.Base(name), err)
	}
	return nil
}
