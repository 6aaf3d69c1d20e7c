package standalone

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"blindpost/internal/util/dirmode"
)

// makeFolder makes the data folder, readable by its owner only, or restricts the one that is there.
func makeFolder(path string, log *slog.Logger) error {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return fmt.Errorf("failed to make the data folder: %w", err)
	}
	if err := dirmode.Restrict(path, log); err != nil {
		return fmt.Errorf("failed to check the data folder: %w", err)
	}
	file := filepath.Join(path, DatabaseFile)
	if _, err := os.Lstat(file); errors.Is(err, fs.ErrNotExist) {
		if _, err := os.Lstat(file + ".part"); err == nil {
			return fmt.Errorf("a restore into %s was interrupted: restore again, or delete %s.part to start with an empty database", path, file)
		}
	}
	return nil
}
