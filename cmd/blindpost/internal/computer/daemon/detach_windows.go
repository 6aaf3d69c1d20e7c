package daemon

import (
	"os/exec"
	"syscall"

	"golang.org/x/sys/windows"
)

// Detach lets a command outlive its starter, by taking it off the console.
// Package os passes on only the handles that it is given.
func Detach(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{CreationFlags: windows.DETACHED_PROCESS | windows.CREATE_NEW_PROCESS_GROUP}
}
