//go:build unix

package dirmode

import (
	"io/fs"
	"syscall"
)

func ownedBy(info fs.FileInfo, user int) bool {
	st, ok := info.Sys().(*syscall.Stat_t)
	return ok && int(st.Uid) == user
}
