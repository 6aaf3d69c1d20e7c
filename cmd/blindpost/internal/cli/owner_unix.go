//go:build unix

package cli

import "syscall"

func owner(path string) (uid int, known bool) {
	var st syscall.Stat_t
	err := syscall.Stat(path, &st)
	return int(st.Uid), err == nil
}
