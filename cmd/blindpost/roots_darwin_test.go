package main

import (
	"crypto/x509"
	"os"
)

// The relay of a script is this test binary, and trusts the mock push service through SSL_CERT_FILE. Go ignores that
// variable on macOS, so there the file has to replace the system's roots in another way.
func init() {
	if len(os.Args) < 2 || os.Args[1] != "serve" {
		return
	}
	certificates, err := os.ReadFile(os.Getenv("SSL_CERT_FILE"))
	if err != nil {
		return
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certificates)
	// If main saw this setting, it would set the fallback a second time.
	defer os.Setenv("GODEBUG", os.Getenv("GODEBUG"))
	_ = os.Setenv("GODEBUG", "x509usefallbackroots=1") // it fails only for an invalid name
	x509.SetFallbackRoots(roots)
}
