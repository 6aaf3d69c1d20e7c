package serve

import (
	"bufio"
	"bytes"
	"math"
	"os"
	"path"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"strings"

	"blindpost/shared/gateway/server"
)

// unknownMemory is assumed if the machine's memory cannot be determined.
const unknownMemory = 1 << 30

// fitMemory limits unsent bytes to a quarter of the memory, and Go's runtime to half of it, unless the
// operator has set these limits. The rest is left to the kernel, for sockets and the database's page
// cache, because a process near its cgroup's limit stalls while the kernel reclaims memory.
func fitMemory(t *server.Transport) {
	memory := memoryLimit("/")
	if t.MaxUnsent == 0 {
		t.MaxUnsent = memory / 4
	}
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(memory / 2)
	}
}

// memoryLimit is how much memory this process may use: that of the machine, of its cgroup, or of
// GOMEMLIMIT, whichever is least. root is where the files of Linux are.
func memoryLimit(root string) int64 {
	least := int64(math.MaxInt64)
	take := func(n int64) {
		if n > 0 && n < least {
			least = n
		}
	}
	if os.Getenv("GOMEMLIMIT") != "" { // else it is what we have set
		take(debug.SetMemoryLimit(-1))
	}
	take(machineMemory(filepath.Join(root, "proc/meminfo")))
	for _, file := range cgroupFiles(filepath.Join(root, "proc/self/cgroup")) {
		b, err := os.ReadFile(filepath.Join(root, "sys/fs/cgroup", file))
		if err == nil {
			n, _ := strconv.ParseInt(strings.TrimSpace(string(b)), 10, 64) // "max" is no number
			take(n)
		}
	}
	if least == math.MaxInt64 {
		return unknownMemory
	}
	return least
}

// machineMemory reads MemTotal, which is in KiB; 0 if that is not known.
func machineMemory(file string) int64 {
	b, err := os.ReadFile(file)
	if err != nil {
		return 0
	}
	for lines := bufio.NewScanner(bytes.NewReader(b)); lines.Scan(); {
		if f := strings.Fields(lines.Text()); len(f) >= 2 && f[0] == "MemTotal:" {
			n, _ := strconv.ParseInt(f[1], 10, 64)
			return n << 10
		}
	}
	return 0
}

// cgroupFiles are the files below /sys/fs/cgroup that may hold a limit of this process: of its
// cgroup, and of those above it.
func cgroupFiles(file string) (files []string) {
	b, err := os.ReadFile(file)
	if err != nil {
		return nil
	}
	for lines := bufio.NewScanner(bytes.NewReader(b)); lines.Scan(); {
		f := strings.SplitN(lines.Text(), ":", 3) // number, controllers, path
		if len(f) < 3 {
			continue
		}
		below, limit := "", "memory.max"
		if f[1] == "memory" {
			below = "memory"
			limit = "memory.limit_in_bytes"
		} else if f[1] != "" {
			continue
		}
		// Package filepath would turn the root into a backslash under Wine, which shows Linux's files.
		for group := f[2]; ; group = path.Dir(group) {
			files = append(files, filepath.Join(below, group, limit))
			if group == path.Dir(group) {
				break
			}
		}
	}
	return files
}
