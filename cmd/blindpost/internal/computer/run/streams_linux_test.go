package run

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/internal/harness"
)

func TestIsFull(t *testing.T) {
	const keptByKernel = 20
	for _, c := range []struct {
		name             string
		space            unix.Statfs_t
		forUser, forRoot bool
	}{
		{"no size", unix.Statfs_t{}, false, false},
		{"one block", unix.Statfs_t{Blocks: 1000, Bfree: 71, Bavail: 1}, false, false},
		{"only root's reserve", unix.Statfs_t{Blocks: 1000, Bfree: 70}, true, false},
		{"only the kernel's reserve", unix.Statfs_t{Blocks: 1000, Bfree: keptByKernel}, true, true},
	} {
		for isRoot, want := range map[bool]bool{false: c.forUser, true: c.forRoot} {
			if got := isFull(c.space, isRoot, keptByKernel); got != want {
				t.Errorf("isFull(%s, isRoot=%v) = %v, want %v", c.name, isRoot, got, want)
			}
		}
	}
}

func TestALeavingReaderClosesTheJobsPipe(t *testing.T) {
	for _, pending := range []string{"", "data"} {
		reader, destination, err := os.Pipe()
		check(t, err)
		defer destination.Close()
		s, err := connectStreams(new(exec.Cmd), cli.Env{Stdout: destination, Stderr: destination})
		check(t, err)
		o := s.copied[0]
		defer o.writeEnd.Close()
		if pending != "" {
			_, err = io.WriteString(o.writeEnd, pending)
			check(t, err)
			reader.Close()
		}
		copied := make(chan error, 1)
		go func() { copied <- o.copy(t.Context()) }()
		reader.Close()
		harness.Eventually(t, "the end of the copy", func() bool { return len(copied) > 0 })
		check(t, <-copied)

		if _, err := io.WriteString(o.writeEnd, "more"); !errors.Is(err, unix.EPIPE) {
			t.Errorf("the job's write after the reader has left = %v, want EPIPE", err)
		}
		n, _ := result{streams: s}.notification("job", "run", 0)
		if want := pending != ""; strings.Contains(n.Body, undeliveredWarning) != want {
			t.Errorf("with %q in the pipe the report is %q, want a warning: %v", pending, n.Body, want)
		}
	}
}
