package rig

import (
	"os/exec"
	"syscall"
)

// memoryFolder is a folder in memory with room for the data of some relays; "" without.
func memoryFolder() string {
	const folder, room = "/dev/shm", 4 << 30
	var s syscall.Statfs_t
	if err := syscall.Statfs(folder, &s); err != nil || s.Bavail*uint64(s.Bsize) < room {
		return ""
	}
	return folder
}

// dieWithParent has the system kill a process when this one ends, however it ends.
func dieWithParent(p *exec.Cmd) {
	if p.SysProcAttr == nil {
		p.SysProcAttr = &syscall.SysProcAttr{}
	}
	p.SysProcAttr.Pdeathsig = syscall.SIGKILL
}
