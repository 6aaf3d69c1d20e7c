package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/shared/table/bolt"
)

// standardStream is the FILE that means standard output for backup, and standard input for restore. As an ID, it
// means standard input too.
const standardStream = "-"

// streamResult is the answer of `backup -`, which has no file to put its checksum beside.
type streamResult struct {
	copyResult
	SHA256 string `json:"sha256"`
}

func printStreamed(call adminCall, s streamResult) error {
	s.File = "standard output"
	if err := printCopied(call, s.copyResult); err != nil {
		return err
	}
	_, err := fmt.Fprintln(call.Stdout, "SHA-256:", s.SHA256)
	return err
}

func backupToStdout(ctx context.Context, call adminCall) error {
	if _, _, isTerminal := terminal.Size(call.Stdout); isTerminal {
		return errors.New("standard output must not be a terminal: redirect it to a file, and give `docker compose exec` the flag -T")
	}
	s := streamResult{File: standardStream}
	var err error
	s.Bytes, s.SHA256, err = call.client.BackupTo(ctx, call.Stdout, func(f *os.File) (err error) {
		s.Items, err = bolt.VerifyFile(f)
		return err
	})
	if err != nil {
		return err
	}
	if err := syncIfFile(call.Stdout); err != nil {
		return fmt.Errorf("failed to write the backup: %w", err)
	}
	call.Stdout = call.Stderr // the report must not become part of the backup
	return report(call, s, printStreamed)
}

// syncIfFile flushes a regular file to its disk. A network file system may report a full disk only then.
func syncIfFile(w io.Writer) error {
	if f, ok := w.(*os.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			return f.Sync()
		}
	}
	return nil
}

func restoreFromStdin(ctx context.Context, call adminCall) error {
	if _, _, isTerminal := terminal.Size(call.Stdin); isTerminal {
		return errors.New("standard input must not be a terminal: redirect it from the backup, and give `docker run` the flag -i without -t")
	}
	if err := call.checkNoDatabase(); err != nil {
		return err
	}
	call.note("Standard input has no checksum, so only its structure is checked.")
	stdin, release := call.stdinUntil(ctx, errors.New("the restore was interrupted"))
	defer release()
	return call.restore(stdin, stdinName, "")
}

// stdinUntil returns standard input as a reader that fails with interrupted once ctx ends. SIGINT and SIGTERM only end
// ctx, and a read of standard input itself would go on waiting.
func (call adminCall) stdinUntil(ctx context.Context, interrupted error) (_ io.Reader, release func()) {
	from, to := io.Pipe()
	stop := context.AfterFunc(ctx, func() { to.CloseWithError(interrupted) })
	go func() {
		_, err := io.Copy(to, call.Stdin)
		to.CloseWithError(err)
	}()
	return from, func() {
		stop()
		_ = from.Close()
	}
}

// mentionDashFile adds to an error of `restore -` how to name a file that is called "-", if there is one.
func mentionDashFile(err error) error {
	if err == nil || isMissing(standardStream) {
		return err
	}
	return fmt.Errorf("%w\n- means standard input; to restore the file of that name in this folder, write ./-", err)
}
