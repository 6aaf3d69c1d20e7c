package serve

import (
	"errors"
	"io/fs"
	"os"
	"os/user"
	"runtime"
	"strconv"

	"golang.org/x/sys/unix"
)

// isDenied reports whether the kernel refuses to open a file for another user. Unlike a look at the modes, that takes
// account of ACLs and of the folders behind symbolic links. It is false if this process cannot act as that user.
func isDenied(u *user.User, path string) bool {
	denied := make(chan bool)
	go func() {
		// The thread stays locked, so it ends with this goroutine and its identity is never reused.
		runtime.LockOSThread()
		if err := useFilesAs(u); err != nil {
			denied <- false
			return
		}
		f, err := os.Open(path)
		if err == nil {
			f.Close()
		}
		denied <- errors.Is(err, fs.ErrPermission)
	}()
	return <-denied
}

// useFilesAs gives the calling thread alone the access of a user to files.
func useFilesAs(u *user.User) error {
	uid, uidErr := strconv.Atoi(u.Uid)
	gid, gidErr := strconv.Atoi(u.Gid)
	names, groupsErr := u.GroupIds()
	if err := errors.Join(uidErr, gidErr, groupsErr); err != nil {
		return err
	}
	var groups []int
	for _, name := range names {
		group, err := strconv.Atoi(name)
		if err != nil {
			return err
		}
		groups = append(groups, group)
	}
	return errors.Join(unix.Setgroups(groups), unix.Setfsgid(gid), unix.Setfsuid(uid))
}
