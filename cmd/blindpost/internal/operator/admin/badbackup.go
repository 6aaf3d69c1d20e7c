package admin

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"blindpost/cmd/blindpost/internal/computer/readable"
)

// stdinName is what errors call the backup of `restore -`.
const stdinName = "standard input"

// damage is package bolt's error for a damaged file. Its text has advice for a relay's own database, such as to begin
// with an empty one. Problem leaves that out.
type damage interface {
	error
	Problem() string
}

// explainBadBackup rewrites the error of verifying part, the temporary copy of the backup with this name.
func explainBadBackup(err error, part, name string) error {
	damaged, ok := errors.AsType[damage](err)
	if !ok {
		return errors.New(strings.ReplaceAll(err.Error(), part, name))
	}
	reason := explainFormat(part, name)
	if reason == "" {
		reason = damaged.Problem() + ". Copy it again, or restore another backup"
	}
	return fmt.Errorf("%s cannot be used: %s", name, reason)
}

// explainFormat says what to do about a backup that is empty or packed, and returns "" for any other.
func explainFormat(part, name string) string {
	f, err := os.Open(part)
	if err != nil {
		return ""
	}
	defer f.Close()
	head, err := io.ReadAll(io.LimitReader(f, 512))
	switch {
	case err != nil:
		return ""
	case len(head) == 0 && name == stdinName:
		return "it is empty. Redirect it from the backup, and give `docker run` the flag -i"
	case len(head) == 0:
		return "it is empty. Copy it again, or restore another backup"
	}
	if kind := readable.FileKind(head); readable.IsArchiveKind(kind) {
		return "it is " + kind + ". Unpack it first"
	}
	return ""
}
