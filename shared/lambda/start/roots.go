package start

import (
	"crypto/x509"
	"encoding/pem"
	"os"

	"blindpost/internal/util/textfile"
)

// imageRoots is the file that has all root certificates of Lambda's image.
const imageRoots = "/etc/pki/tls/certs/ca-bundle.crt"

// The variables that tell package x509 where the system's root certificates are.
const (
	certFileVariable = "SSL_CERT_FILE"
	certDirVariable  = "SSL_CERT_DIR"
)

// readRootsOnce makes package x509 take the system's root certificates from bundle alone. By default it also reads the
// image's folders of certificates, which hold the same ones twice more, and that takes longer than the rest of the start.
//
// The default stays if the owner has set either variable, or if bundle has no certificate because the image has changed.
// The call must precede the first use of the roots, because package x509 loads them only once.
func readRootsOnce(bundle string) {
	if os.Getenv(certFileVariable) != "" || os.Getenv(certDirVariable) != "" || !beginsWithCertificate(bundle) {
		return
	}
	// Setenv fails only for an invalid name or value.
	_ = os.Setenv(certFileVariable, bundle)
	_ = os.Setenv(certDirVariable, os.DevNull) // an empty value would mean the default folders
}

// beginsWithCertificate reports whether package x509 accepts the first PEM block of a file. Parsing the others too would
// cost much of the time that readRootsOnce saves.
func beginsWithCertificate(file string) bool {
	data, err := textfile.ReadBytes(file, textfile.MaxPEM)
	if err != nil {
		return false
	}
	_, rest := pem.Decode(data)
	return x509.NewCertPool().AppendCertsFromPEM(data[:len(data)-len(rest)])
}
