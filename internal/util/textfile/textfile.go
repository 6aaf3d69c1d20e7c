// Package textfile reads text as people save and paste it. Every file that an operator or a
// user writes goes through it, so that a byte order mark, Windows line endings and UTF-16
// give the same result as plain UTF-8, and so that no file is read without a size limit.
//
// No error holds any of the content, which may be a secret.
package textfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
)

// ErrTooLarge is the cause of an error about a file that is larger than its limit.
var ErrTooLarge = errors.New("file is too large")

// Read returns the content of a file of at most limit bytes, converted by [Decode]. The
// file may be a pipe, and its name is read by [Path]. Every error is an [*fs.PathError], so
// it names the file, as [Redact] shows it, and its Err is the cause without the name.
func Read(path string, limit int64) ([]byte, error) {
	expanded, err := Path(path)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: Redact(path), Err: err}
	}
	data, err := ReadBytes(expanded, limit)
	if err != nil {
		return nil, err
	}
	text, err := Decode(data)
	if err != nil {
		return nil, &fs.PathError{Op: "read", Path: path, Err: err}
	}
	return text, nil
}

// ReadBytes is [os.ReadFile] with a size limit, and with the errors of [Read]. It is for a file that a program has
// written, or that must be written back unchanged.
func ReadBytes(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if named, ok := errors.AsType[*fs.PathError](err); ok {
		named.Path = Redact(named.Path)
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := readUpTo(f, limit)
	if errors.Is(err, ErrTooLarge) {
		err = &fs.PathError{Op: "read", Path: path, Err: err}
	}
	return data, err
}

// ReadAll is [Read] for an open file or standard input. The caller names the source in the
// error.
func ReadAll(r io.Reader, limit int64) ([]byte, error) {
	data, err := readUpTo(r, limit)
	if err != nil {
		return nil, err
	}
	return Decode(data)
}

func readUpTo(r io.Reader, limit int64) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, limit+1))
	if err != nil {
		return nil, err
	}
	if int64(len(data)) > limit {
		return nil, fmt.Errorf("%w: the limit is %s", ErrTooLarge, size(limit))
	}
	return data, nil
}

func size(n int64) string {
	switch {
	case n >= 1<<20 && n%(1<<20) == 0:
		return fmt.Sprintf("%d MiB", n>>20)
	case n >= 1<<10 && n%(1<<10) == 0:
		return fmt.Sprintf("%d KiB", n>>10)
	}
	return fmt.Sprintf("%d bytes", n)
}
