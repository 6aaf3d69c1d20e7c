//go:build linux || darwin

package run

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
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
			leftOut, err := d.readBack(defaultTail)
			check(t, err)
			if leftOut {
				t.Errorf("%s: readBack has left out lines, want all", c.name)
			}
			if got := excerptOf(&stream, 2); got != (excerpt{text: c.want}) {
				t.Errorf("%s: readBack recorded %+v, want the text %q", c.name, got, c.want)
			}
		})
	}
}

// startWithLog returns the streams of a job that has just started under >>log 2>&1, and that log.
func startWithLog(t *testing.T, old string) (*streams, *os.File) {
	path := filepath.Join(t.TempDir(), "log")
	check(t, os.WriteFile(path, []byte(old), 0o600))
	check(t, os.Chtimes(path, time.Time{}, time.Unix(1, 0)))
	log, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	check(t, err)
	t.Cleanup(func() { log.Close() })
	s, err := connectStreams(new(exec.Cmd), cli.Env{Stdout: log, Stderr: log})
	check(t, err)
	check(t, s.direct[0].markStart())
	return s, log
}

// reportedOutput ends the job, and returns its report without the first paragraph.
func reportedOutput(s *streams) string {
	s.markEnd()
	s.readBack(defaultTail)
	n, _ := result{streams: s}.notification("job", "run", defaultTail)
	_, output, _ := strings.Cut(n.Body, "\n\n")
	return output
}

func TestARewrittenLogGivesNoOldLines(t *testing.T) {
	const remark = "Lines of its output that may be from an earlier run are left out."
	const short = "monday ok\ntuesday ok\n"
	var lines strings.Builder
	for i := 0; lines.Len() < 2*readBackBytes; i++ {
		fmt.Fprintf(&lines, "backup %d ok\n", i)
	}
	long := lines.String()
	for _, c := range []struct{ name, old, now, want string }{
		{"touched", short, short, remark},
		{"trimmed by lines", short, "tuesday ok\nerror\n", remark + "\n\nerror"},
		{"trimmed by bytes", short, "sday ok\nerror\n", remark + "\n\nerror"},
		{"cut off", short, "monday ok\ntues", remark},
		{"prepended", short, "error\n" + short, remark + "\n\nerror"},
		{"UTF-16", "\xff\xfea\x00\n\x00b\x00\n\x00", "\xff\xfea\x00\n\x00c\x00\n\x00", remark},
		{"long and touched", long, long, remark},
		{"long and emptied", long, "error\n", "error"},
		{"long and trimmed", long, long[5000:] + "error\n", remark + "\n\nerror"},
		{"long and filtered", long, long[5000:6000] + long[len(long)-100:] + "error\n", remark + "\n\nerror"},
		{"long and cut off", long, long[:5000], remark},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, log := startWithLog(t, c.old)
			check(t, os.WriteFile(log.Name(), []byte(c.now), 0o600))
			if got := reportedOutput(s); got != c.want {
				t.Errorf("%s: the report has %q, want %q", c.name, got, c.want)
			}
		})
	}
}

func TestLinesAfterTheJobsEnd(t *testing.T) {
	for _, c := range []struct {
		name  string
		lines int
		pause time.Duration
		want  string
	}{
		{"a slow filter", 1, 200 * time.Millisecond, "error\nlater"},
		{"a burst that just fits", 19, time.Millisecond, "error" + strings.Repeat("\nlater", 19)},
		{"a longer burst", 30, time.Millisecond, "error\n[...]" + strings.Repeat("\nlater", 18)},
		{"a filter that ends after 0.8 s", 8, 100 * time.Millisecond, "error" + strings.Repeat("\nlater", 8)},
		{"a filter that ends just within the second", 3, 333 * time.Millisecond, "error" + strings.Repeat("\nlater", 3)},
		{"a writer that ends after 1.1 s", 11, 100 * time.Millisecond, "error"},
		{"a busy second writer", 200, 10 * time.Millisecond, "error"},
		{"a slow second writer", 9, 300 * time.Millisecond, "error"},
		{"the next job", 1, 500 * time.Millisecond, "error"},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, log := startWithLog(t, "backup ok\n")
			log.WriteString("error\n")
			go func() {
				for range c.lines {
					time.Sleep(c.pause)
					log.WriteString("later\n")
				}
			}()
			ended := time.Now()
			got := reportedOutput(s)
			if waited := time.Since(ended); got != c.want || waited > 1400*time.Millisecond {
				t.Errorf("%s: the report has %q after %v, want %q within 1.4 s", c.name, got, waited, c.want)
			}
			time.Sleep(time.Minute)
		})
	}
}

func TestARunWithoutAReportDoesNotWaitForItsLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, log := startWithLog(t, "")
		c := newCommand(cli.Env{Stderr: log, Environ: []string{"HOME=" + t.TempDir()}})
		check(t, c.read([]string{"--on=failure", "true"}))
		c.client = c.Client()
		ended := time.Now()
		c.afterEnd(t.Context(), t.Context(), result{streams: s})
		if waited := time.Since(ended); waited != 0 {
			t.Errorf("afterEnd took %v, want no wait", waited)
		}
	})
}
