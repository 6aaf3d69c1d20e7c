package main

import (
	"crypto/x509"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/crypto/x509roots/fallback/bundle"

	"blindpost/internal/test/rig"
)

func TestFallbackRootsAreSkippedOnlyBesideRealOnes(t *testing.T) {
	good, missing, empty := rig.NewCertificate(t).Cert, filepath.Join(t.TempDir(), "none"), filepath.Join(t.TempDir(), "empty")
	if err := os.WriteFile(empty, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		name, system string
		env          map[string]string
		files        []string
		want         bool
	}{
		{"a distribution", "linux", nil, []string{missing, good}, false},
		{"a container from scratch", "linux", nil, []string{missing}, true},
		{"an empty file comes first", "linux", nil, []string{empty, good}, true},
		{"the user's file", "linux", map[string]string{"SSL_CERT_FILE": good}, nil, false},
		{"the user's file is missing", "linux", map[string]string{"SSL_CERT_FILE": missing}, []string{good}, true},
		{"macOS", "darwin", nil, nil, false},
		{"the user asks for them", "darwin", map[string]string{"GODEBUG": "x509usefallbackroots=1"}, nil, true},
		{"a system with other files", "freebsd", nil, []string{good}, true},
	} {
		if got := needsFallbackRoots(tt.system, func(name string) string { return tt.env[name] }, tt.files); got != tt.want {
			t.Errorf("%s: needsFallbackRoots = %v, want the opposite", tt.name, got)
		}
	}
}

func TestFallbackHasEveryRoot(t *testing.T) {
	pool := fallbackRoots()
	for root := range bundle.Roots() {
		cert, err := x509.ParseCertificate(root.Certificate)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := cert.Verify(x509.VerifyOptions{Roots: pool, CurrentTime: cert.NotBefore, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}); err != nil {
			t.Errorf("Verify(%s) with the fallback roots = %v, want nil", cert.Subject, err)
		}
	}
}
