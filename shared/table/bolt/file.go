package bolt

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"

	"go.etcd.io/bbolt"
)

// database is an open file.
type database struct {
	*bbolt.DB
	file    *os.File // the file of DB, which closes it
	options bbolt.Options
}

func openDatabase(path string, o bbolt.Options) (*database, error) {
	d := &database{options: o}
	o.OpenFile = func(name string, flag int, mode os.FileMode) (f *os.File, err error) {
		f, err = os.OpenFile(name, flag, mode)
		if d.file == nil { // the file itself is opened first
			d.file = f
		}
		return f, err
	}
	var err error
	if d.DB, err = bbolt.Open(path, fileMode, &o); err == nil {
		setAllocSize(d.DB)
	}
	return d, err
}

// isAt returns an error if path no longer names the open file. That happens if another process
// compacted the database while this one waited for the lock.
func (d *database) isAt(path string) error {
	now, err := os.Stat(path)
	if err != nil {
		return err
	}
	if info, err := d.file.Stat(); err != nil || !os.SameFile(now, info) {
		return errors.Join(ErrInUse, err)
	}
	return nil
}

// secureFile checks a file before it is opened, and makes it accessible only to its owner. It
// returns the path with a symbolic link resolved. A missing file is not an error.
func secureFile(path string, log *slog.Logger) (string, error) {
	link, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return path, nil
	}
	if err != nil {
		return path, err
	}
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return path, errors.New("it is a link to a file that does not exist; remove the link, or put the file in its place")
	}
	if err != nil {
		return path, err
	}
	resolved := path
	if link.Mode()&fs.ModeSymlink != 0 { // compaction must replace the target, not the link
		if resolved, err = filepath.EvalSymlinks(path); err != nil {
			return path, err
		}
	}
	if !info.Mode().IsRegular() {
		return path, errors.New("it is not a regular file")
	}
	if hasOtherNames(info) && log != nil {
		log.Warn("the database file has another name (a hard link), which is not a backup: it changes with the database, and keeps deleted data when the database is compacted", "file", resolved)
	}
	if info.Size() == 0 && log != nil {
		log.Warn("the database file is empty, so the relay starts without data; if a copy has failed, stop the relay and put a backup in its place", "file", resolved)
	}
	mode := info.Mode().Perm()
	if mode&0o077 == 0 || runtime.GOOS == "windows" {
		return resolved, nil
	}
	if err := os.Chmod(resolved, fileMode); err != nil {
		return path, fmt.Errorf("other users can access it (mode %04o), and this process cannot change that: make this user its owner, and set the mode to 0600", mode)
	}
	if log != nil {
		log.Warn("other users could access the database file; now only its owner can", "file", resolved, "mode", fmt.Sprintf("%04o", mode))
	}
	return resolved, nil
}
