package pemfile

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/binary"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"blindpost/internal/util/textfile"
)

// sample is a leaf, its issuer and its key, in PEM.
type sample struct {
	leaf, issuer, key string
	der               [][]byte
	private           *ecdsa.PrivateKey
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func encode(label string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: label, Bytes: der}))
}

func newSample() sample {
	key, caKey := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)), must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	ca := &x509.Certificate{SerialNumber: big.NewInt(0x7abcde), IsCA: true, BasicConstraintsValid: true}
	issuer := must(x509.CreateCertificate(rand.Reader, ca, ca, caKey.Public(), caKey))
	leaf := must(x509.CreateCertificate(rand.Reader, &x509.Certificate{DNSNames: []string{"relay.example"}}, ca, key.Public(), caKey))
	return sample{
		leaf: encode("CERTIFICATE", leaf), issuer: encode("CERTIFICATE", issuer), key: encode("PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(key))),
		der: [][]byte{leaf, issuer}, private: key,
	}
}

func inUTF16(order binary.AppendByteOrder, s string) string {
	var b []byte
	for _, u := range utf16.Encode([]rune(s)) {
		b = order.AppendUint16(b, u)
	}
	return string(b)
}

// pair returns the chain of a certificate file and a key file with these contents.
func pair(chain, key string) ([][]byte, error) {
	c, err := Parse("chain.pem", []byte(chain))
	if err != nil {
		return nil, err
	}
	k, err := Parse("key.pem", []byte(key))
	if err != nil {
		return nil, err
	}
	p, err := KeyPair(c, k)
	if err != nil {
		return nil, err
	}
	return p.Certificate, nil
}

func replacing(old, with string) func(string) string {
	return func(s string) string { return strings.ReplaceAll(s, old, with) }
}

var ordinaryForms = map[string]func(string) string{
	"clean":               func(s string) string { return s },
	"BOM":                 func(s string) string { return "\ufeff" + s },
	"a BOM for each part": replacing("-----BEGIN", "\ufeff-----BEGIN"),
	"CRLF":                replacing("\n", "\r\n"),
	"CR":                  replacing("\n", "\r"),
	"UTF-16 LE":           func(s string) string { return inUTF16(binary.LittleEndian, "\ufeff"+s) },
	"UTF-16 BE":           func(s string) string { return inUTF16(binary.BigEndian, "\ufeff"+s) },
	"no final line break": strings.TrimSpace,
	"joined markers":      replacing("-----\n-----", "----------"),
	"indented":            replacing("\n", "\n  \t"),
	"no-break spaces":     replacing("\n", "\u00a0\n"),
	"blank lines":         replacing("\n", "\n\n"),
	"one line":            replacing("\n", " "),
	"in quotes":           func(s string) string { return `"` + strings.TrimSpace(s) + `"` },
	"text between":        replacing("-----BEGIN", "Bag Attributes\n  friendlyName: x\n-- BEGIN HERE --\n-----BEGIN"),
	"old label":           replacing(" CERTIFICATE", " X509 CERTIFICATE"),
	"EC parameters":       func(s string) string { return encode("EC PARAMETERS", []byte{6, 1, 1}) + s },
	"a copy commented out": func(s string) string {
		return "# " + strings.ReplaceAll(s, "\n", "\n# ") + "\n" + s
	},
	"BEGIN commented out": func(s string) string { return "#" + encode("CERTIFICATE", []byte{1}) + s },
}

func TestOrdinaryFormsReadLikeCleanOnes(t *testing.T) {
	s := newSample()
	for name, form := range ordinaryForms {
		all := form(s.leaf + s.key + s.issuer)
		for _, files := range [][2]string{{form(s.leaf + s.issuer), form(s.key)}, {all, all}} {
			if got, err := pair(files[0], files[1]); err != nil || !slices.EqualFunc(got, s.der, bytes.Equal) {
				t.Errorf("%s: %d certificates, %v, want the original chain", name, len(got), err)
			}
		}
	}
}

func TestErrorsNameFileLineAndCause(t *testing.T) {
	s := newSample()
	second := fmt.Sprintf("chain.pem, line %d: ", strings.Count(s.leaf, "\n")+1)
	lines := strings.SplitAfter(s.issuer, "\n")
	legacy := strings.Replace(encode("RSA PRIVATE KEY", []byte{1}), "\n", "\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-128-CBC,00\n\n", 1)
	for name, tt := range map[string]struct{ chain, key, want string }{
		"cut off":          {s.leaf + s.issuer[:100], s.key, second + "a certificate is incomplete: it has no END marker"},
		"cut in a marker":  {s.leaf + s.issuer[:15], s.key, second + "a block of unknown kind is incomplete"},
		"no END":           {s.leaf + s.issuer[:100] + "\n" + s.issuer, s.key, second + "a certificate is incomplete"},
		"no BEGIN":         {s.leaf + strings.Join(lines[1:], ""), s.key, "has no BEGIN marker"},
		"a line is lost":   {s.leaf + lines[0] + lines[1] + strings.Join(lines[3:], ""), s.key, second + "a certificate is damaged: a part"},
		"quoted in a mail": {s.leaf + strings.ReplaceAll(s.issuer, "\n", "\n> "), s.key, second + "a certificate is damaged: the text"},
		"long dashes":      {s.leaf + strings.ReplaceAll(s.issuer, "-----", "—–"), s.key, "five plain dashes"},
		"four dashes":      {s.leaf + s.issuer[1:], s.key, second + "a certificate is incomplete: its BEGIN marker"},
		"wrong END":        {s.leaf + strings.Replace(s.issuer, "END CERTIFICATE", "END X", 1), s.key, "another kind of block"},
		"from JSON":        {s.leaf, strings.ReplaceAll(s.key, "\n", `\n`), `key.pem, line 1: the private key has \n in place of line breaks`},
		"UTF-16 appended":  {s.leaf + inUTF16(binary.LittleEndian, s.issuer) + "# \xfc", s.key, "has a NUL byte"},
		"Latin-1 comment":  {"# Z\xfcrich\n" + s.leaf, s.key, "chain.pem: line 1 is binary or in another encoding"},
		"UTF-8 appended":   {inUTF16(binary.LittleEndian, "\ufeff"+s.leaf) + s.issuer + strings.Repeat("\n", len(s.issuer)%2), s.key, "UTF-16"},
		"PKCS #7":          {s.leaf + encode("PKCS7", []byte{1}), s.key, second + "these certificates are packed as PKCS #7"},
		"DER":              {string(s.der[0]), s.key, "chain.pem: this is binary"},
		"reversed":         {s.issuer + s.leaf, s.key, fmt.Sprintf("chain.pem, line %d: the chain is reversed", len(lines))},
		"another key":      {s.leaf, newSample().key, "chain.pem, line 1: the certificate does not match the private key in key.pem"},
		"swapped":          {s.key, s.leaf, "chain.pem, line 1: there is no certificate in PEM, but a private key"},
		"a request":        {encode("CERTIFICATE REQUEST", []byte{1}), s.key, "but a certificate request"},
		"empty":            {s.leaf, "", "key.pem: there is no private key"},
		"encrypted":        {s.leaf, "\n" + encode("ENCRYPTED PRIVATE KEY", []byte{1}), "key.pem, line 2: the private key is encrypted"},
		"encrypted, old":   {s.leaf, legacy, "key.pem, line 1: the private key is encrypted"},
		"SSH":              {s.leaf, encode("OPENSSH PRIVATE KEY", []byte{1}), "an SSH key"},
		"a key cut off":    {s.leaf, s.key[:120], "key.pem, line 1: the private key is incomplete"},
		"no key inside":    {s.leaf, encode("PRIVATE KEY", s.der[0]), "the private key is damaged"},
	} {
		_, err := pair(tt.chain, tt.key)
		if err == nil || !strings.Contains(err.Error(), tt.want) || strings.Contains(err.Error(), s.key[30:40]) {
			t.Errorf("%s: %v, want %q", name, err, tt.want)
		}
	}
}

func TestKeyForms(t *testing.T) {
	ec := newSample().private
	r := must(rsa.GenerateKey(rand.Reader, 1024))
	ed := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	for text, want := range map[string]any{
		encode("EC PRIVATE KEY", must(x509.MarshalECPrivateKey(ec))): ec.Public(),
		encode("RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(r)):    r.Public(),
		encode("PRIVATE KEY", x509.MarshalPKCS1PrivateKey(r)):        r.Public(),
		encode("PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(ed))): ed.Public(),
	} {
		key, err := must(Parse("", []byte(text))).PrivateKey()
		if err != nil || !certifies(&x509.Certificate{PublicKey: want}, key) {
			t.Errorf("PrivateKey for a %T gave the error %v or another key, want the original key", want, err)
		}
	}
}

func TestRootsReportWhatTheySkip(t *testing.T) {
	s := newSample()
	negativeSerial := encode("CERTIFICATE", bytes.Replace(s.der[1], []byte{2, 3, 0x7a, 0xbc, 0xde}, []byte{2, 3, 0xfa, 0xbc, 0xde}, 1))
	trusted := encode(trustedLabel, append(bytes.Clone(s.der[1]), 0x30, 0))
	for _, odd := range []string{negativeSerial, trusted} {
		f := must(Parse("ca.pem", []byte(odd+s.issuer+s.key[:100])))
		certs, skipped, err := f.Roots()
		if err != nil || len(certs) != 1 || len(skipped) != 1 || !strings.HasPrefix(skipped[0].Error(), "ca.pem, line 1: ") {
			t.Errorf("Roots = %d roots, skipped %v, %v, want one root and the block in line 1 skipped", len(certs), skipped, err)
		}
		if _, err := f.Certificates(); err == nil {
			t.Error("Certificates succeeded despite an unusable certificate, want an error")
		}
		if _, _, err := must(Parse("", []byte(odd))).Roots(); err == nil {
			t.Error("a bundle without a usable root is accepted")
		}
		// A server only passes its chain on, and its clients may be able to use it.
		if chain, err := pair(s.leaf+odd, s.key); err != nil || len(chain) != 2 || len(chain[1]) != len(s.der[1]) {
			t.Errorf("got a chain of %d, %v, want both certificates", len(chain), err)
		}
	}
}

func TestReadHasALimit(t *testing.T) {
	name := filepath.Join(t.TempDir(), "ca.pem")
	s := newSample()
	if _, err := Read(name); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Read of a missing file = %v, want fs.ErrNotExist", err)
	}
	if err := os.WriteFile(name, []byte(s.leaf+s.issuer), 0o600); err != nil {
		t.Fatal(err)
	}
	if certs, err := must(Read(name)).Certificates(); err != nil || len(certs) != 2 {
		t.Errorf("Certificates = %d certificates, %v, want 2", len(certs), err)
	}
	if err := os.Truncate(name, textfile.MaxPEM+1); err != nil {
		t.Fatal(err)
	}
	if _, err := Read(name); err == nil || !strings.Contains(err.Error(), name) || !strings.Contains(err.Error(), "the limit is") {
		t.Errorf("Read of an oversized file = %v, want an error that names the file and the limit", err)
	}
}

// FuzzParse checks that a certificate which encoding/pem finds is never lost without an error.
func FuzzParse(f *testing.F) {
	s := newSample()
	for _, form := range ordinaryForms {
		f.Add([]byte(form(s.leaf + s.key + s.issuer)))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		file, err := Parse("", data)
		if err != nil {
			return
		}
		if p, err := KeyPair(file, file); err == nil && !bytes.Equal(p.Leaf.Raw, p.Certificate[0]) {
			t.Error("the leaf is not first")
		}
		certs, err := file.Certificates()
		if err != nil {
			return
		}
		for b, rest := pem.Decode(data); b != nil; b, rest = pem.Decode(rest) {
			if b.Type == "CERTIFICATE" && !slices.ContainsFunc(certs, func(c *x509.Certificate) bool { return bytes.Equal(c.Raw, b.Bytes) }) {
				t.Error("a certificate is lost")
			}
		}
	})
}
