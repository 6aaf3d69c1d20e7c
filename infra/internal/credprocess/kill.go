package credprocess

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"

	"github.com/prometheus/procfs"
)

// killTree kills a process and its descendants. They cannot have a process group of their own, because only the
// foreground group may read the terminal and gets its Ctrl-C.
func killTree(root *os.Process) error {
	list := childrenFromPS
	if runtime.GOOS == "linux" { // where a container may have no ps
		list = childrenFromProc
	}
	children, err := list()
	_ = root.Kill() // it may have ended by now
	if err != nil {
		return fmt.Errorf("its prompt may still read the terminal, because the processes cannot be listed: %w", err)
	}
	killDescendants(root.Pid, children)
	return nil
}

// killDescendants kills each parent before its children, so that no parent repeats a prompt that has failed.
func killDescendants(parent int, children map[int][]int) {
	for _, pid := range children[parent] {
		if process, err := os.FindProcess(pid); err == nil {
			_ = process.Kill()
		}
		killDescendants(pid, children)
	}
}

// childrenFromProc returns the ids of all processes, by the id of their parent.
func childrenFromProc() (map[int][]int, error) {
	all, err := procfs.AllProcs()
	if err != nil {
		return nil, err
	}
	children := map[int][]int{}
	for _, process := range all {
		if stat, err := process.Stat(); err == nil {
			children[stat.PPID] = append(children[stat.PPID], stat.PID)
		}
	}
	return children, nil
}

// childrenFromPS is childrenFromProc for systems without /proc.
func childrenFromPS() (map[int][]int, error) {
	out, err := exec.Command("ps", "-A", "-o", "pid=", "-o", "ppid=").Output()
	if err != nil {
		return nil, err
	}
	children := map[int][]int{}
	for line := range strings.Lines(string(out)) {
		var pid, parent int
		if _, err := fmt.Sscan(line, &pid, &parent); err == nil {
			children[parent] = append(children[parent], pid)
		}
	}
	return children, nil
}
