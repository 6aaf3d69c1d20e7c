package admin

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"

	"blindpost/cmd/blindpost/internal/computer/readable"
	"blindpost/shared/table/bolt"
)

// stdinName is what errors call the backup of `restore -`.
const stdinName = "standard input"

// damage is package bolt's error for a damaged file. Its text has advice for a relay's own database, such as to begin
// with an empty one. Problem leaves that out.
type damage interface {
	error
	Problem() string
}

// checkBackupStart refuses what is no database from its first bytes, before any of it is copied. It consumes nothing.
func checkBackupStart(backup *bufio.Reader, name string) error {
	start, err := backup.Peek(bolt.StartLength)
	switch {
	case err != nil && !errors.Is(err, io.EOF):
		return fmt.Errorf("failed to read %s: %w", name, err)
	case len(start) == 0 && name == stdinName:
		return unusable(name, "it is empty. Redirect it from the backup, and give `docker run` the flag -i")
	case len(start) == 0:
		return unusable(name, "it is empty. "+copyAgain)
	}
	if err = bolt.CheckStart(start); err == nil {
		return nil
	}
	if kind := readable.FileKind(start); readable.IsArchiveKind(kind) {
		return unusable(name, "it is "+kind+". Unpack it first")
	}
	return explainBadBackup(err, name, name)
}

// explainBadBackup rewrites the error of verifying part, the temporary copy of the backup with this name.
func explainBadBackup(err error, part, name string) error {
	damaged, ok := errors.AsType[damage](err)
	if !ok {
		return errors.New(strings.ReplaceAll(err.Error(), part, name))
	}
	return unusable(name, damaged.Problem()+". "+copyAgain)
}

const copyAgain = "Copy it again, or restore another backup"

func unusable(name, reason string) error { return fmt.Errorf("%s cannot be used: %s", name, reason) }
