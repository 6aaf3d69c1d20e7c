package certs

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"blindpost/internal/util/pemfile"
	"blindpost/shared/settings"
)

// acmeStore is the folder with the account key and the certificates of one authority. Its layout
// is that of autocert.DirCache, which earlier releases used, so neither an upgrade nor a downgrade
// needs a migration: a file named after each domain holds the key, followed by the chain.
type acmeStore string

const accountKeyFile = "acme_account+key"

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

// path is where a file of the store is. Windows allows no colon in a name, and an IPv6 address has some.
func (s acmeStore) path(file string) string {
	return filepath.Join(string(s), strings.ReplaceAll(file, ":", "_"))
}

// load returns the certificate of a domain. If autocert stored only its RSA certificate, that is
// used until it is due.
func (s acmeStore) load(domain string) (*tls.Certificate, error) {
	name := s.path(domain)
	f, err := pemfile.Read(name)
	if errors.Is(err, fs.ErrNotExist) {
		name += "+rsa"
		f, err = pemfile.Read(name)
	}
	if err != nil {
		return nil, err
	}
	cert, err := pemfile.KeyPair(f, f)
	if err != nil {
		return nil, err
	}
	if err := cert.Leaf.VerifyHostname(domain); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return cert, nil
}

// save stores a key and its chain, if it has one, in one step.
func (s acmeStore) save(file string, key crypto.PrivateKey, chain [][]byte) error {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	text := EncodePEM("PRIVATE KEY", der)
	for _, c := range chain {
		text = append(text, EncodePEM("CERTIFICATE", c)...)
	}
	if err := os.MkdirAll(string(s), 0o700); err != nil {
		return err
	}
	return writeFile(s.path(file), text, 0o600)
}

// accountKey returns the key of the account, and makes one if there is none. A key that cannot be
// read is never replaced: a binding or a CAA record may name its account.
func (s acmeStore) accountKey() (crypto.Signer, error) {
	f, err := pemfile.Read(filepath.Join(string(s), accountKeyFile))
	if err == nil {
		return f.PrivateKey()
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	return key, s.save(accountKeyFile, key, nil)
}
