package certs

import (
	"bytes"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"blindpost/internal/test/util/transcript"
	"blindpost/internal/util/pemfile"
	"blindpost/internal/util/textfile"
	"blindpost/internal/util/textfile/textfiletest"
)

// writePair writes a new certificate for a name, with a time in the past that
// differs each time: file systems may keep time too coarsely to tell two
// writes apart.
func writePair(t *testing.T, certFile, keyFile, name string, at time.Time) {
	t.Helper()
	certPEM, keyPEM, err := MakeSelfSigned([]string{name}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	for file, data := range map[string][]byte{certFile: certPEM, keyFile: keyPEM} {
		if data == nil || file == "" {
			continue
		}
		if err := os.WriteFile(file, data, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(file, at, at); err != nil {
			t.Fatal(err)
		}
	}
}

func TestFilesAreReadAgainWhenTheyChange(t *testing.T) {
	dir := t.TempDir()
	certFile, keyFile := filepath.Join(dir, "c.pem"), filepath.Join(dir, "k.pem")
	at := time.Now().Add(-time.Hour)
	writePair(t, certFile, keyFile, "one.example.org", at)
	var log bytes.Buffer
	c, err := Open(t.Context(), with(t, "tls-cert="+certFile, "tls-key="+keyFile), "", time.Now, textLog(&log))
	if err != nil {
		t.Fatal(err)
	}
	want := func(name string, errorsLogged int) {
		t.Helper()
		for range 3 {
			if got := served(t, c.TLS, "").DNSNames[0]; got != name {
				t.Errorf("%s is served, want %s", got, name)
			}
		}
		if n := strings.Count(log.String(), "level=ERROR"); n != errorsLogged {
			t.Errorf("%d errors logged, want %d:\n%s", n, errorsLogged, log.String())
		}
	}
	want("one.example.org", 0)

	writePair(t, certFile, keyFile, "two.example.org", at.Add(time.Second))
	want("two.example.org", 0)

	// In a half-finished renewal, the new certificate does not match the old key. That is logged once, and the previous
	// certificate stays in use until both files match.
	writePair(t, certFile, "", "three.example.org", at.Add(2*time.Second))
	want("two.example.org", 1)
	if err := os.Remove(keyFile); err != nil {
		t.Fatal(err)
	}
	want("two.example.org", 2)
	writePair(t, certFile, keyFile, "four.example.org", at.Add(3*time.Second))
	want("four.example.org", 2)

	if err := os.WriteFile(certFile, []byte("garbage"), 0o600); err != nil {
		t.Fatal(err)
	}
	want("four.example.org", 3)
	writePair(t, certFile, keyFile, "five.example.org", at.Add(4*time.Second))
	want("five.example.org", 3)
	if strings.Contains(log.String(), "BEGIN") {
		t.Error("the log holds a file")
	}
}

func TestFilesThatCannotBeUsedStopTheStart(t *testing.T) {
	dir := t.TempDir()
	certFile, keyFile, other := filepath.Join(dir, "c"), filepath.Join(dir, "k"), filepath.Join(dir, "o")
	writePair(t, certFile, keyFile, "a.example.org", time.Now())
	writePair(t, filepath.Join(dir, "x"), other, "a.example.org", time.Now())
	for _, files := range [][2]string{
		{filepath.Join(dir, "none"), keyFile},
		{certFile, filepath.Join(dir, "none")},
		{certFile, other},
		{keyFile, certFile},
	} {
		c, err := Open(t.Context(), with(t, "tls-cert="+files[0], "tls-key="+files[1]), "", time.Now, slog.New(slog.DiscardHandler))
		if err == nil {
			t.Errorf("opening %+v gave %v, want an error", files, c)
		} else if want := `tls-cert "` + files[0] + `": it cannot be used with tls-key: `; !strings.HasPrefix(err.Error(), want) || !strings.Contains(err.Error()[len(want):], dir) {
			t.Errorf("%+v: the error does not name the settings and a file: %v", files, err)
		}
	}
}

// filePair is a server with the certificate of old.example in two files.
type filePair struct {
	*Server
	paths  [2]string
	clock  *clock
	logged transcript.Log
	denied string // a path that cannot be read; root can read any mode
}

func newFilePair(t *testing.T) *filePair {
	t.Helper()
	dir := t.TempDir()
	p := &filePair{paths: [2]string{filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")}, clock: newClock()}
	writePair(t, p.paths[0], p.paths[1], "old.example", p.clock.Now().Add(-time.Hour))
	var err error
	p.Server, err = Open(t.Context(), with(t, "tls-cert="+p.paths[0], "tls-key="+p.paths[1]), "", p.clock.Now, textLog(&p.logged))
	check(t, err)
	p.source.(*Files).read = func(path string) (*pemfile.File, error) {
		if path == p.denied {
			return nil, &fs.PathError{Op: "open", Path: path, Err: fs.ErrPermission}
		}
		return pemfile.Read(path)
	}
	return p
}

func (p *filePair) wantServed(t *testing.T, name string) {
	t.Helper()
	if got := served(t, p.TLS, "").DNSNames[0]; got != name {
		t.Errorf("%s is served, want %s", got, name)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Each file of a renewed pair is broken in each way, and repaired without a change to the other.
func TestReloadAppliesTheFilesOrSaysWhyNot(t *testing.T) {
	for name, tt := range map[string]struct {
		harm func(p *filePair, path string) error
		want string
	}{
		"removed":    {func(_ *filePair, path string) error { return os.Remove(path) }, "open "},
		"emptied":    {func(_ *filePair, path string) error { return os.Truncate(path, 0) }, "there is no "},
		"cut off":    {func(_ *filePair, path string) error { return os.Truncate(path, 100) }, "line 1: "},
		"too large":  {func(_ *filePair, path string) error { return os.Truncate(path, textfile.MaxPEM+1) }, "too large"},
		"unreadable": {func(p *filePair, path string) error { p.denied = path; return nil }, "permission denied"},
	} {
		for i, file := range []string{"certificate", "key"} {
			t.Run(file+" "+name, func(t *testing.T) {
				p := newFilePair(t)
				writePair(t, p.paths[0], p.paths[1], "new.example", p.clock.Now())
				good, err := os.ReadFile(p.paths[i])
				check(t, err)
				check(t, tt.harm(p, p.paths[i]))
				for range 3 {
					p.wantServed(t, "old.example")
					p.clock.add(filesRetry)
					changed, err := p.Reread()
					if changed || err == nil || !strings.Contains(err.Error(), tt.want) || !strings.Contains(err.Error(), p.paths[i]) {
						t.Errorf("Reread = %v, %v, want false and an error with %q and the file's name", changed, err, tt.want)
					}
				}
				if n := strings.Count(p.logged.String(), "level=ERROR"); n != 1 {
					t.Errorf("%d errors were logged, want 1:\n%s", n, &p.logged)
				}
				p.denied = ""
				check(t, os.WriteFile(p.paths[i], good, 0o600))
				for _, want := range []bool{true, false} {
					if changed, err := p.Reread(); changed != want || err != nil {
						t.Errorf("repaired: changed %v, want %v; %v", changed, want, err)
					}
					p.wantServed(t, "new.example")
				}
			})
		}
	}
}

// chown changes neither the size nor the time of a file.
func TestKeyThatWasUnreadableIsReadAgainWithoutAReload(t *testing.T) {
	p := newFilePair(t)
	writePair(t, p.paths[0], p.paths[1], "new.example", p.clock.Now())
	p.denied = p.paths[1]
	p.wantServed(t, "old.example")
	p.denied = ""
	p.wantServed(t, "old.example") // not every handshake reads the files
	p.clock.add(filesRetry)
	p.wantServed(t, "new.example")
}

func TestOnlyRegularFilesAreOpenedAgain(t *testing.T) {
	p := newFilePair(t)
	check(t, os.Remove(p.paths[1]))
	check(t, os.Mkdir(p.paths[1], 0o700))
	if _, err := p.Reread(); err == nil || !strings.Contains(err.Error(), "not a regular file") {
		t.Error(err)
	}
	p.wantServed(t, "old.example")
}

func TestCheckTakesEveryTextFormAndWritesNothing(t *testing.T) {
	dir := t.TempDir()
	cert, key, eab := filepath.Join(dir, "cert"), filepath.Join(dir, "key"), filepath.Join(dir, "eab")
	certPEM, keyPEM, err := MakeSelfSigned([]string{"relay.example"}, time.Now())
	check(t, err)
	data := "data-dir=" + filepath.Join(dir, "data")
	acme := []string{data, "acme-domain=relay.example", "acme-directory=https://127.0.0.1:1", "acme-eab-key-id=k", "acme-eab-key-file=" + eab}
	all := [][]string{
		{data, "tls-cert=" + cert, "tls-key=" + key},
		{data, "lambda=https://127.0.0.1:1", "callback-tls-cert=" + cert, "callback-tls-key=" + key},
		acme,
	}
	for form := range textfiletest.Forms("") {
		for path, text := range map[string]string{cert: string(certPEM), key: string(keyPEM), eab: "a+/b\nYQ==\n"} {
			check(t, os.WriteFile(path, textfiletest.Forms(text)[form], 0o600))
		}
		for _, lines := range all {
			if err := Check(with(t, lines...), time.Now, slog.New(slog.DiscardHandler)); err != nil {
				t.Errorf("Check with the encoding %v = %v, want no error", form, err)
			}
		}
		if binding, err := acmeBinding(with(t, acme...)); err != nil || binding.MACKey != "a-_bYQ" {
			t.Errorf("acmeBinding with the encoding %v = %v, %v, want the key a-_bYQ", form, binding, err)
		}
	}
	check(t, os.Truncate(key, 0))
	check(t, os.Truncate(eab, 0))
	for _, lines := range all {
		if Check(with(t, lines...), time.Now, slog.New(slog.DiscardHandler)) == nil {
			t.Errorf("%q passes with an empty key", lines)
		}
	}
	if _, err := os.Stat(filepath.Join(dir, "data")); err == nil {
		t.Error("the data folder was made")
	}
}

func TestCheckWarnsOfAnExpiredCertificate(t *testing.T) {
	cert, key := filepath.Join(t.TempDir(), "cert.pem"), filepath.Join(t.TempDir(), "key.pem")
	writePair(t, cert, key, "relay.example", time.Now())
	for years, wantWarning := range map[int]bool{0: false, 100: true} {
		var log bytes.Buffer
		now := func() time.Time { return time.Now().AddDate(years, 0, 0) }
		err := Check(with(t, "tls-cert="+cert, "tls-key="+key), now, textLog(&log))
		if warned := strings.Contains(log.String(), "has expired"); err != nil || warned != wantWarning {
			t.Errorf("Check after %d years = %v with the log %q, want no error, and a warning: %t", years, err, &log, wantWarning)
		}
	}
}
