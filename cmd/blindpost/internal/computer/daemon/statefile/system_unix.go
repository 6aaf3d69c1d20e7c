//go:build unix

package statefile

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	"golang.org/x/sys/unix"

	"blindpost/cmd/blindpost/internal/cli"
)

// checkPrivate checks that nobody but this user can listen in a directory.
func checkPrivate(dir string, uid int) error {
	info, err := os.Lstat(dir)
	const why = "so others could answer in the phone's place"
	switch {
	case err != nil:
		return err
	case !info.IsDir():
		return fmt.Errorf("%s is a link or a file, %s: move it away", dir, why)
	case owner(info) == 0 && uid != 0: // an earlier release under sudo has made it
		return fmt.Errorf("%s belongs to root: run `sudo chown -R %s` on it", dir, cli.UserName(uid))
	case owner(info) != uid:
		return fmt.Errorf("%s belongs to %s, %s: run this as that user, or give another --state", dir, cli.UserName(owner(info)), why)
	case info.Mode().Perm()&0o077 != 0:
		return fmt.Errorf("%s does not have mode 0700, %s: run `chmod 700` on it", dir, why)
	}
	return nil
}

// checkOwners refuses another user's state, and settings that another user could have written: they name the
// relay, and say whether its certificate is checked.
func (p Place) checkOwners(uid int) error {
	if info, err := os.Stat(p.state); err == nil && owner(info) != uid {
		name := cli.UserName(owner(info))
		return fmt.Errorf("the state %s belongs to %s: run this as that user (`sudo -u %s`), or give another --state", p.state, name, name)
	}
	info, err := os.Stat(p.ConfigFile())
	if err != nil {
		return nil //nolint:nilerr // reading it says more
	}
	// Some systems give each user a group with the same number, and let it write.
	st, _ := info.Sys().(*syscall.Stat_t)
	mode := info.Mode().Perm()
	groupIsShared := st != nil && st.Gid != st.Uid
	switch {
	case owner(info) != uid && owner(info) != 0:
		return fmt.Errorf("%s belongs to %s, who could choose the relay: check its content, and `chown` it", p.ConfigFile(), cli.UserName(owner(info)))
	case mode&0o002 != 0 || (mode&0o020 != 0 && groupIsShared):
		return fmt.Errorf("%s has mode %04o, so others could choose the relay: check its content, and run `chmod 600` on it", p.ConfigFile(), mode)
	}
	return nil
}

func owner(info os.FileInfo) int {
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		return int(st.Uid)
	}
	return -1
}

// TryLock locks a file until it is closed, unless another process has.
func TryLock(f *os.File) (bool, error) {
	err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return false, nil
	}
	return err == nil, err
}
