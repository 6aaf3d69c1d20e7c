package secret

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"

	"blindpost/internal/util/atomicfile"
	"blindpost/internal/util/textfile"
)

// File is an Options.Read for a text file of at most 64 KiB.
func File(name string) func(context.Context) (string, error) {
	return FileUpTo(name, textfile.MaxSecret)
}

// FileUpTo is [File] with another size limit, in bytes.
func FileUpTo(name string, limit int64) func(context.Context) (string, error) {
	var piped atomic.Pointer[string]
	return func(context.Context) (string, error) {
		if text := piped.Load(); text != nil {
			return *text, nil
		}
		text, err := textfile.Read(name, limit)
		if err != nil {
			return "", withoutPath(err)
		}
		// A pipe that is read again is empty, or blocks.
		if info, err := os.Stat(name); err == nil && info.Mode()&fs.ModeNamedPipe != 0 {
			piped.Store(new(string(text)))
		}
		return string(text), nil
	}
}

// withoutPath wraps a read error, and omits the name of a file that could not be opened. An operator
// may have given the secret itself instead of a file name.
func withoutPath(err error) error {
	if path, ok := errors.AsType[*fs.PathError](err); ok && path.Op == "open" {
		if errors.Is(err, fs.ErrPermission) {
			return fmt.Errorf("failed to read a secret file: %w", path.Err)
		}
		return fmt.Errorf("failed to read a secret file: %w; give the name of a file, not the secret", path.Err)
	}
	return fmt.Errorf("failed to read a secret file: %w", err)
}

// EnsureFile makes a file with a random secret of 128 bits, which only its owner may
// read, unless there is a file of that name. It reports whether it made one.
func EnsureFile(name string) (bool, error) {
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return false, fmt.Errorf("failed to make a secret: %w", err)
	}
	err := atomicfile.Create(name, []byte(rand.Text()+"\n"), 0o600)
	if errors.Is(err, fs.ErrExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("failed to make a secret: %w", err)
	}
	return true, nil
}
