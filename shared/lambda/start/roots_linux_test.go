package start

import (
	"bytes"
	"crypto/x509"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"blindpost/internal/test/rig"
)

// bundleVariable names the bundle for the child process of TestRootsComeFromTheBundleAlone.
const bundleVariable = "TEST_ROOTS_BUNDLE"

// The check runs in a child process, because package x509 loads the system's roots only once. The folders of this
// machine stand for those of Lambda's image.
func TestRootsComeFromTheBundleAlone(t *testing.T) {
	bundle := os.Getenv(bundleVariable)
	if bundle == "" {
		bundle = writeFile(t, append([]byte("# Each certificate of the image follows a comment.\n"), certificatePEM(t)...))
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v")
		child.Env = []string{bundleVariable + "=" + bundle}
		if out, err := child.CombinedOutput(); err != nil || !bytes.Contains(out, []byte("--- PASS")) {
			t.Errorf("the child process ended with %v, want a pass:\n%s", err, out)
		}
		return
	}
	want := x509.NewCertPool()
	want.AppendCertsFromPEM(readFile(t, bundle))
	readRootsOnce(bundle)
	got, err := x509.SystemCertPool()
	if err != nil {
		t.Fatal(err)
	}
	if !got.Equal(want) {
		t.Error("the system's roots differ from those of the bundle")
	}
}

// The function must neither override the owner's roots, nor end up with none.
func TestRootsKeepTheirUsualSources(t *testing.T) {
	certificate := certificatePEM(t)
	good := writeFile(t, certificate)
	for name, tt := range map[string]struct{ bundle, ownFile, ownDir string }{
		"the owner has named a file":    {bundle: good, ownFile: "/opt/roots.pem"},
		"the owner has named a folder":  {bundle: good, ownDir: "/opt/roots"},
		"the bundle has moved":          {bundle: filepath.Join(t.TempDir(), "missing")},
		"the bundle is a folder":        {bundle: t.TempDir()},
		"the bundle is empty":           {bundle: writeFile(t, nil)},
		"the bundle has only a comment": {bundle: writeFile(t, []byte("# This file has moved.\n"))},
		"the bundle has OpenSSL's form": {bundle: writeFile(t, bytes.ReplaceAll(certificate, []byte(" CERTIFICATE"), []byte(" TRUSTED CERTIFICATE")))},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("SSL_CERT_FILE", tt.ownFile)
			t.Setenv("SSL_CERT_DIR", tt.ownDir)
			readRootsOnce(tt.bundle)
			if file, dir := os.Getenv("SSL_CERT_FILE"), os.Getenv("SSL_CERT_DIR"); file != tt.ownFile || dir != tt.ownDir {
				t.Errorf("SSL_CERT_FILE, SSL_CERT_DIR = %q, %q, want %q, %q", file, dir, tt.ownFile, tt.ownDir)
			}
		})
	}
}

func certificatePEM(t *testing.T) []byte { return readFile(t, rig.NewCertificate(t).Cert) }

func readFile(t *testing.T, file string) []byte {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func writeFile(t *testing.T, data []byte) (file string) {
	t.Helper()
	file = filepath.Join(t.TempDir(), "bundle.crt")
	if err := os.WriteFile(file, data, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}
