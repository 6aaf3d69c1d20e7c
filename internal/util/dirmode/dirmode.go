// Package dirmode protects a folder that holds private files from other users of the machine.
package dirmode

import (
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"runtime"
)

// Restrict removes the write permission of group and others from a world-writable folder, such as
// an emptyDir of Kubernetes. If the folder belongs to another user or is meant to be shared, or the
// change fails, it stays as it is. Either outcome is one warning. A folder that is not
// world-writable is left alone: volumes of containers are often writable by a group.
func Restrict(path string, log *slog.Logger) error {
	return restrict(path, os.Geteuid(), log)
}

func restrict(path string, user int, log *slog.Logger) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	mode := info.Mode()
	if mode&0o002 == 0 || runtime.GOOS == "windows" {
		return nil
	}
	log = log.With("folder", path, "mode", fmt.Sprintf("%04o", mode.Perm()))
	// Root could change any folder, so ownership is checked and not left to chmod.
	if ownedBy(info, user) && !shared(info) && os.Chmod(path, mode&^0o022) == nil {
		log.Warn("every user could write to the folder; now only its owner can")
		return nil
	}
	log.Warn("every user can write to the folder; use a folder of mode 0700, such as a new one inside it")
	return nil
}

// shared reports whether other programs rely on writing to the folder. A volume that is mounted at
// /tmp often has no sticky bit.
func shared(info fs.FileInfo) bool {
	for _, path := range []string{os.TempDir(), "/tmp", "/var/tmp"} {
		if temp, err := os.Stat(path); err == nil && os.SameFile(info, temp) {
			return true
		}
	}
	return info.Mode()&fs.ModeSticky != 0
}

// ExcludeGroup takes all access from the group of a file that it may write, if that is a regular file of this user.
// Reading alone is left, because somebody may have allowed that on purpose.
func ExcludeGroup(path string) error {
	info, err := os.Lstat(path)
	if err != nil {
		return nil //nolint:nilerr // there is nothing to protect
	}
	isOurs := info.Mode().IsRegular() && ownedBy(info, os.Geteuid())
	if !isOurs || info.Mode()&0o020 == 0 {
		return nil
	}
	return os.Chmod(path, info.Mode().Perm()&^0o070)
}
