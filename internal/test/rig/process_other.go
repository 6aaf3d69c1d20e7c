//go:build !linux

package rig

import "os/exec"

// memoryFolder returns "", because only Linux has /dev/shm.
func memoryFolder() string { return "" }

// dieWithParent needs Linux. Elsewhere the clean-up of a test ends its processes.
func dieWithParent(*exec.Cmd) {}
