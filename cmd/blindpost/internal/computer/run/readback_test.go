//go:build linux || darwin

package run

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/cmd/blindpost/internal/computer/readable"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestReadBackFindsWhatTheJobWrote(t *testing.T) {
	const old = "yesterday\n"
	// A step writes its text through the job's descriptor, except for these.
	const truncate, rename = "<truncate>", "<rename>"
	for _, c := range []struct {
		name  string
		mode  int
		steps []string
		want  string
	}{
		{"nothing appended", os.O_APPEND, nil, ""},
		{"appended", os.O_APPEND, []string{"today\n"}, "today"},
		{"nothing overwritten", 0, nil, ""},
		{"partly overwritten", 0, []string{"now\n"}, "now"},
		{"overwritten and extended", 0, []string{"a longer line\n"}, "a longer line"},
		{"truncated", os.O_APPEND, []string{truncate, "now\n"}, "now"},
		{"truncated and longer", os.O_APPEND, []string{truncate, "a longer line\n"}, "a longer line"},
		{"truncated and the same", os.O_APPEND, []string{truncate, old}, "yesterday"},
		{"truncated with a hole", os.O_TRUNC, []string{strings.Repeat(old, 500), truncate, "now\n"}, "now"},
		{"rotated", os.O_APPEND, []string{"one\n", rename, "two\n"}, "one\ntwo"},
		{"long UTF-8", os.O_TRUNC, []string{strings.Repeat("€€\n", 200_000)}, "€€\n€€"},
		{"long UTF-16", os.O_TRUNC, []string{"\xff\xfe", strings.Repeat("\xac\x20\n\x00", 300_000)}, "€\n€"},
	} {
		synctest.Test(t, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "log")
			check(t, os.WriteFile(path, []byte(old), 0o600))
			check(t, os.Chtimes(path, time.Time{}, time.Unix(1, 0)))
			file, err := os.OpenFile(path, os.O_WRONLY|c.mode, 0)
			check(t, err)
			defer file.Close()
			var stream readable.Stream
			d := directFile{file: file, record: &stream}
			check(t, d.markStart())
			for _, step := range c.steps {
				switch step {
				case truncate:
					err = os.Truncate(path, 0)
				case rename:
					err = os.Rename(path, path+".1")
				default:
					_, err = file.WriteString(step)
				}
				check(t, err)
			}
			check(t, d.readBack())
			if got := excerptOf(&stream, 2); got != (excerpt{text: c.want}) {
				t.Errorf("%s: readBack recorded %+v, want the text %q", c.name, got, c.want)
			}
		})
	}
}
