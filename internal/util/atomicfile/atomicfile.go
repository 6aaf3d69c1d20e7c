// Package atomicfile writes files in one step, and removes what a killed writer has left behind.
package atomicfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// Write replaces a file, or a link of that name. A reader gets the old content or the new one, also after a crash.
// The file gets exactly this mode, whatever the umask is. Its directory must exist.
func Write(name string, content []byte, mode fs.FileMode) error {
	Sweep(filepath.Dir(name))
	return write(name, content, mode, func(temporary, name string) error { return ExplainMount(os.Rename(temporary, name)) })
}

// ExplainMount adds the cure to the error of a rename onto a mount point, and returns any other error unchanged. A file
// that is mounted into a container on its own is a mount point, of which the system says only that it is busy.
func ExplainMount(err error) error {
	if !errors.Is(err, syscall.EBUSY) {
		return err
	}
	return fmt.Errorf("%w; a file that is mounted on its own cannot be replaced, so mount its folder instead", err)
}

// Create is [Write] for a file that must not be replaced, so that processes that start together all use the first
// one. If the name is taken, the error matches [fs.ErrExist].
func Create(name string, content []byte, mode fs.FileMode) error {
	Sweep(filepath.Dir(name))
	if err := checkFree(name); err != nil {
		return err
	}
	return write(name, content, mode, func(temporary, name string) error {
		if os.Link(temporary, name) == nil {
			return os.Remove(temporary)
		}
		if err := checkFree(name); err != nil {
			return err
		}
		return os.Rename(temporary, name) // the file system has no links
	})
}

func checkFree(name string) error {
	_, err := os.Lstat(name)
	switch {
	case err == nil:
		return &fs.PathError{Op: "create", Path: name, Err: fs.ErrExist}
	case errors.Is(err, fs.ErrNotExist):
		return nil
	}
	return err
}

// write fills a temporary file, and has move give it its name.
func write(name string, content []byte, mode fs.FileMode, move func(temporary, name string) error) error {
	dir := filepath.Dir(name)
	f, err := createTemporary(dir)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // Sync has reported what Close could
	_, err = f.Write(content)
	err = errors.Join(err, f.Chmod(mode), f.Sync(), prepareRename(f))
	if err == nil {
		err = move(f.Name(), name)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	SyncDirectory(dir)
	return nil
}

// SyncDirectory makes a new name in a directory durable. It ignores errors, because Windows and some file systems
// cannot do it.
func SyncDirectory(dir string) {
	if d, err := os.Open(dir); err == nil {
		_ = d.Sync()
		_ = d.Close()
	}
}
