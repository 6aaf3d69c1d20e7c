package run

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"syscall"
	"time"

	"golang.org/x/term"

	"blindpost/cmd/blindpost/internal/cli"
)

// retryPause is the wait for a non-blocking destination that has no room.
const retryPause = 5 * time.Millisecond

// output passes what the command writes into one pipe on to its destination, and records it for the report.
type output struct {
	destination, record io.Writer
	// isLog says that the destination takes messages and not the job's data, so the job goes on if it fails.
	isLog bool
	// lost is the first error of such a destination.
	lost error
}

// outputsOf returns standard output and standard error, or one output if both have the same destination: one pipe
// keeps the order between them.
func outputsOf(e cli.Env, t *transcript) []*output {
	if os.SameFile(stat(e.Stdout), stat(e.Stderr)) {
		return []*output{{destination: e.Stdout, record: t.recorderOf(&t.merged), isLog: !isPipe(e.Stdout)}}
	}
	return []*output{
		{destination: e.Stdout, record: t.recorderOf(&t.merged, &t.stdout), isLog: isTerminal(e.Stdout)},
		{destination: e.Stderr, record: t.recorderOf(&t.merged, &t.stderr), isLog: !isPipe(e.Stderr)},
	}
}

// Write never fails for a log. It tries each write, because a full disk may have room again.
func (o *output) Write(p []byte) (int, error) {
	_, _ = o.record.Write(p) // it writes to memory
	written, err := o.destination.Write(p)
	// A job that makes its standard input non-blocking does the same to our side of its terminal.
	for errors.Is(err, syscall.EAGAIN) {
		time.Sleep(retryPause)
		var n int
		n, err = o.destination.Write(p[written:])
		written += n
	}
	if !o.isLog {
		return written, err
	}
	o.lost = cmp.Or(o.lost, err)
	return len(p), nil
}

// stat returns nil for a writer that is not a file.
func stat(w io.Writer) (info fs.FileInfo) {
	if f, ok := w.(*os.File); ok {
		info, _ = f.Stat()
	}
	return info
}

// isPipe reports whether w is a pipe or a socket, which fails only when its reader has gone.
func isPipe(w io.Writer) bool {
	info := stat(w)
	return info != nil && info.Mode()&(fs.ModeNamedPipe|fs.ModeSocket) != 0
}

// isTerminal reports whether w is a terminal. One that is closed already answers with EIO.
func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	if info := stat(w); !ok || info == nil || info.Mode()&fs.ModeCharDevice == 0 {
		return false
	}
	_, err := term.GetState(int(f.Fd()))
	return err == nil || errors.Is(err, syscall.EIO)
}
