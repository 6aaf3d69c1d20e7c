package main

import (
	"crypto/x509"
	"encoding/pem"
	"io"
	"os"
	"strings"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// rootFiles are where crypto/x509 looks for the roots of a Linux system, in its order. It reads the first that exists.
var rootFiles = []string{
	"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem",
	"/etc/pki/tls/cacert.pem", "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", "/etc/ssl/cert.pem",
}

// needsFallbackRoots is false only if the system is sure to have roots. Parsing the fallback takes a fifth of the time
// in which a command starts. A needless true costs only that time, because crypto/x509 prefers the system's roots.
func needsFallbackRoots(system string, getenv func(string) string, files []string) bool {
	switch {
	case strings.Contains(getenv("GODEBUG"), "x509usefallbackroots"):
		return true
	case system == "darwin", system == "windows": // they verify certificates themselves
		return false
	case system != "linux":
		return true
	}
	if file := getenv("SSL_CERT_FILE"); file != "" {
		files = []string{file}
	}
	for _, file := range files {
		if f, err := os.Open(file); err == nil {
			found := beginsWithCertificate(f)
			_ = f.Close()
			return !found
		}
	}
	return true
}

func beginsWithCertificate(r io.Reader) bool {
	head := make([]byte, 16<<10)
	n, _ := io.ReadFull(r, head) // a short file is no error
	block, _ := pem.Decode(head[:n])
	if block == nil || block.Type != "CERTIFICATE" {
		return false
	}
	_, err := x509.ParseCertificate(block.Bytes)
	return err == nil
}

// fallbackRoots are the roots of Mozilla, for a system that has none, such as a container from scratch.
func fallbackRoots() *x509.CertPool {
	pool := x509.NewCertPool()
	for root := range bundle.Roots() {
		if cert, err := x509.ParseCertificate(root.Certificate); err == nil {
			pool.AddCertWithConstraint(cert, root.Constraint)
		}
	}
	return pool
}
