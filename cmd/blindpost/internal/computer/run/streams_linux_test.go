package run

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/internal/test/harness"
)

func TestIsFull(t *testing.T) {
	for s, want := range map[space]bool{
		{}:                                   false,
		{size: 1 << 40}:                      true,
		{size: 1 << 40, usable: 4 << 20}:     false,
		{size: 300 << 20, usable: 984 << 10}: true,
		{size: 16 << 20, usable: 4 << 10}:    true,
		{size: 2 << 20, usable: 1 << 20}:     false,
	} {
		if got := s.isFull(); got != want {
			t.Errorf("%+v.isFull() = %v, want %v", s, got, want)
		}
	}
}

func TestBlocksForRoot(t *testing.T) {
	const keptByKernel = 20
	for _, c := range []struct {
		name  string
		stats unix.Statfs_t
		want  uint64
	}{
		{"no reserve", unix.Statfs_t{Bfree: 30, Bavail: 30}, 30},
		{"only root's reserve", unix.Statfs_t{Bfree: 70}, 50},
		{"only the kernel's reserve", unix.Statfs_t{Bfree: keptByKernel}, 0},
		{"a part of the kernel's reserve", unix.Statfs_t{Bfree: 5}, 0},
	} {
		if got := blocksForRoot(c.stats, keptByKernel); got != c.want {
			t.Errorf("blocksForRoot(%s) = %d, want %d", c.name, got, c.want)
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

func TestALossIsHiddenOnlyFromALargeJobThatHasEnded(t *testing.T) {
	for _, c := range []struct {
		size           int
		hasEnded, want bool
	}{{pipeBuffer, true, false}, {pipeBuffer + 1, true, true}, {pipeBuffer + 1, false, false}} {
		reader, destination, err := os.Pipe()
		check(t, err)
		defer destination.Close()
		capacity, err := unix.FcntlInt(destination.Fd(), unix.F_GETPIPE_SZ, 0)
		check(t, err)
		_, err = destination.Write(make([]byte, capacity)) // so that run can deliver nothing
		check(t, err)
		s, err := connectStreams(new(exec.Cmd), cli.Env{Stdout: destination, Stderr: destination})
		check(t, err)
		o := s.copied[0]
		defer o.writeEnd.Close()
		copied := make(chan error, 1)
		go func() { copied <- o.copy(t.Context()) }()
		_, err = o.writeEnd.Write(make([]byte, c.size))
		check(t, err)
		if c.hasEnded {
			s.markEnd()
		}
		reader.Close()
		check(t, <-copied)
		if got := s.hideLoss(); got != c.want {
			t.Errorf("after %d bytes of a job that has ended (%v), hideLoss = %v, want %v", c.size, c.hasEnded, got, c.want)
		}
	}
}

// Debian's cron gives a user's job a deleted temporary file that belongs to root, and is open for reading too.
func TestOutputIsReadBackFromAFileThatCannotBeOpened(t *testing.T) {
	spool, err := os.CreateTemp(t.TempDir(), "")
	check(t, err)
	defer spool.Close()
	check(t, spool.Chmod(0))
	check(t, os.Remove(spool.Name()))

	// Root may open any file, so this thread gives that up. For other users the calls do nothing.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	const nobody = 65534
	unix.Setfsuid(nobody)
	defer unix.Setfsuid(os.Geteuid())

	var output strings.Builder
	d := directFile{file: spool, record: &output}
	check(t, d.markStart())
	_, err = spool.WriteString("no space\n")
	check(t, err)
	_, err = d.readBack(defaultTail)
	check(t, err)
	if offset, err := spool.Seek(0, io.SeekCurrent); output.String() != "no space\n" || offset != 9 || err != nil {
		t.Errorf("read back %q, and left the offset at %d (%v); want the job's line and 9", &output, offset, err)
	}
}

// journald gives a service one socket for both streams, and Node gives a child one for each.
func TestOutputIntoASocketIsRecordedOnlyWithErrors(t *testing.T) {
	socket := func() *os.File {
		ends, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
		check(t, err)
		near, far := os.NewFile(uintptr(ends[0]), "near"), os.NewFile(uintptr(ends[1]), "far")
		t.Cleanup(func() { check(t, errors.Join(near.Close(), far.Close())) })
		return near
	}
	shared := socket()
	for want, e := range map[string]cli.Env{"data": {Stdout: shared, Stderr: shared}, "": {Stdout: socket(), Stderr: socket()}} {
		s, err := connectStreams(new(exec.Cmd), e)
		check(t, err)
		_, err = io.WriteString(s.copied[0], "data")
		check(t, err)
		if got, _ := s.transcript.tail(defaultTail); got.text != want {
			t.Errorf("with one socket for both streams (%v), the report has %q, want %q", e.Stdout == e.Stderr, got.text, want)
		}
		for _, o := range s.copied {
			check(t, errors.Join(o.readEnd.Close(), o.writeEnd.Close()))
		}
	}
}
