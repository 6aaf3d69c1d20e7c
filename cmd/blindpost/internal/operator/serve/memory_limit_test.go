package serve

import (
	"os"
	"path/filepath"
	"runtime/debug"
	"testing"

	"blindpost/shared/gateway/server"
)

func TestMemoryLimit(t *testing.T) {
	const meminfo = "MemTotal:        2048000 kB\nMemFree:  1 kB\n"
	for name, c := range map[string]struct {
		files map[string]string
		want  int64
	}{
		"nothing is known": {nil, unknownMemory},
		"a machine":        {map[string]string{"proc/meminfo": meminfo}, 2048000 << 10},
		"a container": {map[string]string{
			"proc/meminfo": meminfo, "proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "268435456\n",
		}, 256 << 20},
		"a unit below a slice with a limit": {map[string]string{
			"proc/meminfo": meminfo, "proc/self/cgroup": "0::/system.slice/blindpost.service\n",
			"sys/fs/cgroup/system.slice/blindpost.service/memory.max": "max\n", "sys/fs/cgroup/system.slice/memory.max": "104857600\n",
		}, 100 << 20},
		"an older kernel": {map[string]string{
			"proc/meminfo": meminfo, "proc/self/cgroup": "12:cpu,cpuacct:/a\n5:memory:/docker/abc\n1:name=systemd:/x\n",
			"sys/fs/cgroup/memory/docker/abc/memory.limit_in_bytes": "67108864\n",
		}, 64 << 20},
	} {
		root := t.TempDir()
		for file, text := range c.files {
			path := filepath.Join(root, file)
			if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got := memoryLimit(root); got != c.want {
			t.Errorf("%s: memoryLimit = %d, want %d", name, got, c.want)
		}
	}
	set := server.Transport{MaxUnsent: 5}
	fitMemory(&set)
	var unset server.Transport
	fitMemory(&unset)
	if set.MaxUnsent != 5 || unset.MaxUnsent < 1<<20 {
		t.Errorf("fitMemory set MaxUnsent to %d and %d, want the configured 5 and a default of at least 1 MiB", set.MaxUnsent, unset.MaxUnsent)
	}
}

// The garbage collector knows how much memory there is, unless the operator has told it.
func TestRuntimeKnowsTheMemory(t *testing.T) {
	before := debug.SetMemoryLimit(-1)
	t.Cleanup(func() { debug.SetMemoryLimit(before) })
	for gomemlimit, want := range map[string]int64{"": memoryLimit("/") / 2, "1GiB": before} {
		t.Setenv("GOMEMLIMIT", gomemlimit)
		debug.SetMemoryLimit(before)
		fitMemory(&server.Transport{})
		if got := debug.SetMemoryLimit(-1); got != want {
			t.Errorf("with GOMEMLIMIT=%q the runtime may take %d bytes, want %d", gomemlimit, got, want)
		}
	}
}
