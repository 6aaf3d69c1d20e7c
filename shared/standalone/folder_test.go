package standalone

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// A data folder and a database that others may use are refused or repaired, with an explanation.
func TestDataThatOthersMayUse(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("modes mean nothing there")
	}
	var log bytes.Buffer
	folder := filepath.Join(t.TempDir(), "data")
	file := filepath.Join(folder, DatabaseFile)
	open := func() error {
		log.Reset()
		n, err := Open(Config{DataDir: folder, Limits: DefaultLimits(), Log: slog.New(slog.NewTextHandler(&log, nil))})
		if err != nil {
			return err
		}
		return n.Shutdown(t.Context(), 0)
	}
	mode := func(path string, want os.FileMode) {
		t.Helper()
		info, err := os.Stat(path)
		if err != nil || info.Mode().Perm() != want {
			t.Errorf("%s has mode %v, %v; want %v", path, info.Mode(), err, want)
		}
	}
	refused := func(say string) {
		t.Helper()
		if err := open(); err == nil || !strings.Contains(err.Error(), say) {
			t.Errorf("Open = %v, want an error with %q", err, say)
		}
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	warned := func(say string) {
		t.Helper()
		must(open())
		if strings.Count(log.String(), "level=WARN") != 1 || !strings.Contains(log.String(), say) {
			t.Errorf("want one warning with %q: %s", say, &log)
		}
	}
	must(open())
	mode(folder, 0o700)
	mode(file, 0o600)

	must(os.Chmod(folder, 0o777))
	warned("now only its owner can")
	mode(folder, 0o755)
	must(os.Chmod(folder, 0o777|os.ModeSticky))
	warned("every user can write")
	mode(folder, 0o777)
	must(os.Chmod(folder, 0o750))
	must(open())
	must(os.Chmod(folder, 0o700))

	for _, m := range []os.FileMode{0o666, 0o640, 0o604} {
		must(os.Chmod(file, m))
		must(open())
		mode(file, 0o600)
		if !strings.Contains(log.String(), "other users could access the database file") {
			t.Errorf("Open with file mode %v logged %s, want a warning about other users", m, &log)
		}
	}
	must(open())
	if strings.Contains(log.String(), "other users could access") {
		t.Errorf("Open with a private file logged %s, want no warning about other users", &log)
	}

	must(os.Truncate(file, 0))
	must(open())
	if !strings.Contains(log.String(), "the database file is empty") {
		t.Errorf("Open with an empty file logged %s, want a warning that it is empty", &log)
	}

	must(os.Link(file, filepath.Join(folder, "copy")))
	warned("another name")
	must(os.Remove(filepath.Join(folder, "copy")))

	elsewhere := filepath.Join(t.TempDir(), "elsewhere")
	must(os.Rename(file, elsewhere))
	must(os.Symlink(elsewhere, file))
	must(open()) // a link is fine: the file may be on another disk
	must(os.Remove(elsewhere))
	refused("a link to a file that does not exist")
	if _, err := os.Stat(elsewhere); err == nil {
		t.Error("a file was made at the end of the link")
	}
	must(os.Remove(file))
	must(os.Mkdir(file, 0o700))
	refused("not a regular file")
}
