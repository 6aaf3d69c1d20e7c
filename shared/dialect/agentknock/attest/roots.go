package attest

import (
	"cmp"
	"crypto/x509"
	"fmt"

	"blindpost/internal/util/pemfile"
)

// maxRoots bounds a file with roots. Each of them can cost a signature to check.
const maxRoots = 32

// Roots are the keys that chains have to lead to. Without any, no chain is valid.
type Roots struct {
	certs []*x509.Certificate // one for each key
	keys  map[string]bool
}

// ReadRoots reads the roots from a PEM file with their certificates.
func ReadRoots(file string) (*Roots, error) {
	f, err := pemfile.Read(file)
	if err != nil {
		return nil, fmt.Errorf("failed to read the roots: %w", err)
	}
	return rootsIn(f)
}

// ParseRoots reads the roots from PEM data. Text between the blocks is ignored, but every block
// must be a certificate, so that a damaged file is not mistaken for one with fewer roots.
func ParseRoots(b []byte) (*Roots, error) {
	f, err := pemfile.Parse("", b)
	if err != nil {
		return nil, fmt.Errorf("failed to read the roots: %w", err)
	}
	return rootsIn(f)
}

// rootsIn returns the roots in a PEM file, one for each public key.
func rootsIn(f *pemfile.File) (*Roots, error) {
	certs, err := f.Certificates()
	if err = cmp.Or(err, f.OnlyCertificates()); err != nil {
		return nil, fmt.Errorf("failed to read the roots: %w", err)
	}
	r := &Roots{keys: map[string]bool{}}
	for _, c := range certs {
		if key := string(c.RawSubjectPublicKeyInfo); !r.keys[key] {
			r.keys[key] = true
			r.certs = append(r.certs, c)
		}
	}
	if len(r.certs) > maxRoots {
		return nil, fmt.Errorf("failed to read the roots: there are more than %d", maxRoots)
	}
	return r, nil
}

// trusts reports whether c has the public key of a root.
func (r *Roots) trusts(c *x509.Certificate) bool {
	return r != nil && r.keys[string(c.RawSubjectPublicKeyInfo)]
}

// signed reports whether one of the roots has signed a certificate.
func (r *Roots) signed(c *x509.Certificate) bool {
	if r == nil {
		return false
	}
	for _, root := range r.certs {
		if signed(c, root) {
			return true
		}
	}
	return false
}
