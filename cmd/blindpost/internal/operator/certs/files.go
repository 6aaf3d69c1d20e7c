package certs

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"blindpost/internal/util/pemfile"
	"blindpost/shared/settings"
)

// filesRetry is how often files that could not be used are read again although they look the
// same: a repaired owner or ACL does not show in what is compared.
const filesRetry = time.Second

// Files is a certificate from two PEM files that are read again when one of them changes, so
// that a renewed certificate needs no restart. While they cannot be used (a renewal may be half
// done), the previous certificate is served.
type Files struct {
	paths [2]string // of the chain and of the key
	read  func(path string) (*pemfile.File, error)
	now   func() time.Time
	log   *slog.Logger

	mu       sync.Mutex
	cert     *tls.Certificate
	seen     [2]fs.FileInfo // before the last reading; nil for a missing file
	failure  error          // of the last reading
	failedAt time.Time
}

// FromFiles is the certificate in the files that two settings name.
func FromFiles(v settings.Values, cert, key settings.Key[string], now func() time.Time, log *slog.Logger) (*Files, error) {
	f := &Files{paths: [2]string{cert.Of(v), key.Of(v)}, read: pemfile.Read, now: now, log: log}
	f.seen = f.stat()
	var err error
	if f.cert, err = f.load(); err != nil {
		return nil, v.Wrong(cert, "it cannot be used with %s: %w", key, err)
	}
	return f, nil
}

// GetCertificate returns the latest usable certificate. It never fails.
func (f *Files) GetCertificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	return f.current(), nil
}

func (f *Files) inUse() []namedLeaf { return []namedLeaf{{leaf: f.current().Leaf}} }

func (f *Files) current() *tls.Certificate {
	f.mu.Lock()
	defer f.mu.Unlock()
	infos, before := f.stat(), f.failure
	if slices.EqualFunc(infos[:], f.seen[:], unchanged) && (before == nil || f.now().Sub(f.failedAt).Abs() < filesRetry) {
		return f.cert
	}
	if _, err := f.refresh(infos); err != nil && (before == nil || before.Error() != err.Error()) {
		f.log.Error("failed to load the changed certificate; keeping the old one", "error", err)
	}
	return f.cert
}

// Reread reads the files, whether or not they look changed. It reports whether clients get another
// certificate now. An error, which is the caller's to log, means that they still get the old one.
func (f *Files) Reread() (changed bool, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if changed, err = f.refresh(f.stat()); err != nil {
		return false, fmt.Errorf("the certificate that expires on %s stays in use: %w", f.cert.Leaf.NotAfter.UTC().Format(time.DateOnly), err)
	}
	return changed, nil
}

// refresh reads the files. infos are from before that, so a change in between is seen next time.
func (f *Files) refresh(infos [2]fs.FileInfo) (changed bool, err error) {
	f.seen = infos
	var fresh *tls.Certificate
	// Opening a pipe again could block for ever, and every handshake with it.
	if i := slices.IndexFunc(infos[:], func(i fs.FileInfo) bool { return i != nil && !i.Mode().IsRegular() }); i >= 0 {
		err = fmt.Errorf("%s is not a regular file, so it is read only at the start", f.paths[i])
	} else {
		fresh, err = f.load()
	}
	if err != nil {
		f.failure = err
		f.failedAt = f.now()
		return false, err
	}
	changed = !slices.EqualFunc(fresh.Certificate, f.cert.Certificate, bytes.Equal)
	if changed {
		f.log.Info("loaded the changed certificate", "file", f.paths[0], "expires", fresh.Leaf.NotAfter)
	} else if f.failure != nil {
		f.log.Info("the certificate files can be used again", "file", f.paths[0])
	}
	f.cert = fresh
	f.failure = nil
	return changed, nil
}

func (f *Files) stat() (infos [2]fs.FileInfo) {
	for i, path := range f.paths {
		if info, err := os.Stat(path); err == nil { // reading reports the error
			infos[i] = info
		}
	}
	return infos
}

// unchanged compares two results of Stat for one path. A link may lead to a new file of the same size and time.
func unchanged(a, b fs.FileInfo) bool {
	if a == nil || b == nil {
		return a == b
	}
	return os.SameFile(a, b) && a.ModTime().Equal(b.ModTime()) && a.Size() == b.Size() && a.Mode() == b.Mode()
}

func (f *Files) load() (*tls.Certificate, error) {
	chain, err := f.read(f.paths[0])
	if err != nil {
		return nil, err
	}
	key, err := f.read(f.paths[1])
	if err != nil {
		return nil, err
	}
	return pemfile.KeyPair(chain, key)
}
