// Package pemfile reads certificates and private keys from PEM files as people save them: with a
// byte order mark, in UTF-16, with any line ending, indented, or concatenated without a line break.
//
// No certificate is left out in silence. An error names the file, the line and the cause, and
// never quotes a key.
package pemfile

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"blindpost/internal/util/textfile"
)

// File is a PEM file that has been read. A damaged block is an error only for a caller that needs
// it: a certificate can be taken from a file whose key is damaged.
type File struct {
	name   string
	blocks []block
}

// Read reads the file at path, which may have [textfile.MaxPEM] bytes.
func Read(path string) (*File, error) {
	expanded, err := textfile.Path(path)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: textfile.Redact(path), Err: err}
	}
	data, err := textfile.ReadBytes(expanded, textfile.MaxPEM)
	if err != nil {
		return nil, explainBrokenLink(err, expanded)
	}
	return Parse(path, data)
}

// Parse reads the content of a file. Errors begin with name, unless it is empty.
func Parse(name string, data []byte) (*File, error) {
	f := &File{name: name}
	if bytes.HasPrefix(data, []byte("\x30\x81")) || bytes.HasPrefix(data, []byte("\x30\x82")) { // a DER sequence
		return nil, f.errorf(0, "this is binary (DER or PKCS #12), not PEM: convert it with `openssl x509 -inform der`, `openssl pkey -inform der` or `openssl pkcs12 -nodes`")
	}
	text, err := textfile.ReadAll(bytes.NewReader(data), textfile.MaxPEM)
	if err != nil {
		return nil, f.errorf(0, "%w", err)
	}
	f.blocks = scan(string(text))
	return f, nil
}

// Certificates returns all certificates, at least one. Keys in the file are ignored.
func (f *File) Certificates() ([]*x509.Certificate, error) {
	certs, skipped, err := f.Roots()
	if err == nil && len(skipped) > 0 {
		return nil, skipped[0]
	}
	return certs, err
}

// Roots is Certificates for a bundle of trusted roots. Such bundles hold old certificates that
// are intact but that crypto/x509 refuses. These are returned in skipped, which the caller must
// report. Damage is still an error.
func (f *File) Roots() (certs []*x509.Certificate, skipped []error, err error) {
	blocks, err := f.certificateBlocks()
	if err != nil {
		return nil, nil, err
	}
	for _, b := range blocks {
		c, err := x509.ParseCertificate(b.der)
		switch {
		case b.label == trustedLabel: // its trust settings may say that it is not to be trusted
			skipped = append(skipped, f.errorf(b.line, "a TRUSTED CERTIFICATE has trust settings that only OpenSSL reads: convert it with `openssl x509`"))
		case err != nil:
			skipped = append(skipped, f.errorf(b.line, "the certificate cannot be used: %w", err))
		default:
			certs = append(certs, c)
		}
	}
	if len(certs) == 0 {
		return nil, nil, skipped[0]
	}
	return certs, skipped, nil
}

// OnlyCertificates returns an error if the file has a block of another kind, such as a key.
func (f *File) OnlyCertificates() error {
	for i, b := range f.blocks {
		if !b.isCertificate() {
			return f.errorf(b.line, "block number %d is not a certificate", i+1)
		}
	}
	return nil
}

const trustedLabel = "TRUSTED CERTIFICATE"

func (b block) isCertificate() bool {
	return b.label == "CERTIFICATE" || b.label == "X509 CERTIFICATE" || b.label == trustedLabel
}

// certificateBlocks returns at least one block. Each holds exactly one DER sequence.
func (f *File) certificateBlocks() ([]block, error) {
	var found []block
	for _, b := range f.blocks {
		switch {
		case b.isKey():
		case b.damage != "" && len(f.blocks) == 1:
			return nil, f.errorf(b.line, "there is no certificate to read: %w", damageError{"the only block", b.damage})
		case b.damage != "": // also with another label, which may be what is left of CERTIFICATE
			return nil, f.errorf(b.line, "%w", damageError{"a " + b.noun(), b.damage})
		case b.label == "PKCS7" || b.label == "CMS":
			return nil, f.errorf(b.line, "these certificates are packed as PKCS #7: unpack them with `openssl pkcs7 -print_certs`")
		case b.isCertificate():
			der, ok := firstSequence(b.der)
			if !ok || (len(der) < len(b.der) && b.label != trustedLabel) {
				return nil, f.errorf(b.line, "a certificate is damaged: a part of it is missing or repeated")
			}
			b.der = der
			found = append(found, b)
		}
	}
	if len(found) == 0 {
		return nil, f.missing("certificate")
	}
	return found, nil
}

// PrivateKey returns the first private key, which may be in PKCS #8, PKCS #1 or SEC 1 form.
func (f *File) PrivateKey() (crypto.Signer, error) {
	i := slices.IndexFunc(f.blocks, block.isKey)
	if i < 0 {
		return nil, f.missing("private key")
	}
	b := f.blocks[i]
	switch {
	case b.encrypted || b.label == "ENCRYPTED PRIVATE KEY":
		return nil, f.errorf(b.line, "the private key is encrypted with a passphrase: write a decrypted copy with `openssl pkey -in FILE -out NEW`")
	case b.label == "OPENSSH PRIVATE KEY":
		return nil, f.errorf(b.line, "this is an SSH key")
	case b.damage != "":
		return nil, f.errorf(b.line, "%w", damageError{"the private key", b.damage})
	}
	// Tools disagree about labels, so each form is tried. The parsers' errors could quote the key.
	if key, err := x509.ParsePKCS8PrivateKey(b.der); err == nil {
		if signer, ok := key.(crypto.Signer); ok {
			return signer, nil
		}
	}
	if key, err := x509.ParsePKCS1PrivateKey(b.der); err == nil {
		return key, nil
	}
	if key, err := x509.ParseECPrivateKey(b.der); err == nil {
		return key, nil
	}
	return nil, f.errorf(b.line, "the private key is damaged, or is none of RSA, ECDSA on a NIST curve and Ed25519")
}

// KeyPair joins a certificate chain with the private key of its first certificate. Both may be
// the same file.
func KeyPair(chain, key *File) (*tls.Certificate, error) {
	blocks, err := chain.certificateBlocks()
	if err != nil {
		return nil, err
	}
	signer, err := key.PrivateKey()
	if err != nil {
		return nil, err
	}
	pair := &tls.Certificate{PrivateKey: signer}
	if pair.Leaf, err = x509.ParseCertificate(blocks[0].der); err != nil {
		return nil, chain.errorf(blocks[0].line, "the certificate cannot be used: %w", err)
	}
	for _, b := range blocks {
		pair.Certificate = append(pair.Certificate, b.der)
	}
	if certifies(pair.Leaf, signer) {
		return pair, nil
	}
	for _, b := range blocks[1:] {
		if c, err := x509.ParseCertificate(b.der); err == nil && certifies(c, signer) {
			return nil, chain.errorf(b.line, "the chain is reversed or out of order: this certificate belongs to the key and must come first, followed by its issuers")
		}
	}
	return nil, chain.errorf(blocks[0].line, "the certificate does not match the private key in %s", cmp.Or(key.name, "the same text"))
}

func certifies(c *x509.Certificate, key crypto.Signer) bool {
	public, ok := key.Public().(interface{ Equal(crypto.PublicKey) bool })
	return ok && public.Equal(c.PublicKey)
}

// firstSequence returns the DER sequence that data begins with.
func firstSequence(data []byte) (der []byte, ok bool) {
	var v asn1.RawValue
	_, err := asn1.Unmarshal(data, &v)
	return v.FullBytes, err == nil && data[0] == 0x30
}

// missing says that the file lacks something, and what it has instead.
func (f *File) missing(what string) error {
	if len(f.blocks) == 0 {
		return f.errorf(0, "there is no %s in PEM form", what)
	}
	return f.errorf(f.blocks[0].line, "there is no %s in PEM, but a %s", what, f.blocks[0].noun())
}

// noun names a block in a message. An unknown label is not quoted: in a damaged file it may run
// into the text of a key.
func (b block) noun() string {
	switch {
	case b.isCertificate():
		return "certificate"
	case b.isKey():
		return "private key"
	case strings.HasSuffix(b.label, "CERTIFICATE REQUEST"):
		return "certificate request"
	case strings.HasSuffix(b.label, "PUBLIC KEY"):
		return "public key"
	}
	return "block of unknown kind"
}

// errorf makes an error about a line, or about the whole file if line is 0.
func (f *File) errorf(line int, format string, args ...any) error {
	err := fmt.Errorf(format, args...)
	switch {
	case f.name != "" && line > 0:
		return fmt.Errorf("%s, line %d: %w", f.name, line, err)
	case f.name != "":
		return fmt.Errorf("%s: %w", f.name, err)
	case line > 0:
		return fmt.Errorf("line %d: %w", line, err)
	}
	return err
}
