package chaos

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// resourceLimits confines the relay's disk, memory and file descriptors.
type resourceLimits struct {
	folder string
	flags  []string
	cgroup string // directory of a v1 or v2 cgroup; "" for none
	disk   string // describes the disk in the report
}

func (p resourceLimits) String() string {
	memory := fmt.Sprintf("a cgroup of %d MB", memoryBytes>>20)
	if p.cgroup == "" {
		memory = fmt.Sprintf("GOMEMLIMIT of %d MB (no cgroup)", (memoryBytes*9/10)>>20)
	}
	return fmt.Sprintf("%s, %s, %d descriptors", p.disk, memory, descriptors)
}

func newResourceLimits(t *testing.T) resourceLimits {
	t.Helper()
	p := resourceLimits{folder: t.TempDir()}
	image := filepath.Join(t.TempDir(), "disk")
	if err := p.mount(t, image); err != nil {
		p.flags = []string{"--database-max", fmt.Sprint(diskBytes / 2)}
		p.disk = fmt.Sprintf("a ceiling of %d MB for the file (no small disk: %v)", diskBytes>>21, err)
	} else {
		p.disk = fmt.Sprintf("a disk of %d MB", diskBytes>>20)
	}
	p.cgroup = newCgroup(t)
	return p
}

// mount makes a small file system.
func (p *resourceLimits) mount(t *testing.T, image string) error {
	f, err := os.Create(image)
	if err != nil {
		return err
	}
	if err := errors.Join(f.Truncate(diskBytes), f.Close()); err != nil {
		return err
	}
	if out, err := exec.Command("mkfs.ext4", "-q", "-F", image).CombinedOutput(); err != nil {
		return fmt.Errorf("mkfs: %w %s", err, out)
	}
	if out, err := exec.Command("mount", "-o", "loop", image, p.folder).CombinedOutput(); err != nil {
		return fmt.Errorf("mount: %w %s", err, out)
	}
	p.folder = detach(t, p.folder)
	return nil
}

// newCgroup makes a cgroup with a limit on memory; "" if that is not possible.
func newCgroup(t *testing.T) string {
	for _, c := range []struct{ root, limit string }{
		{"/sys/fs/cgroup", "memory.max"}, {"/sys/fs/cgroup/memory", "memory.limit_in_bytes"},
	} {
		dir := filepath.Join(c.root, "blindpost-floods-"+strconv.Itoa(os.Getpid()))
		if os.Mkdir(dir, 0o755) != nil {
			continue
		}
		t.Cleanup(func() { _ = os.Remove(dir) })
		// The kernel creates this file if the directory is a cgroup.
		f, err := os.OpenFile(filepath.Join(dir, c.limit), os.O_WRONLY, 0)
		if err != nil {
			continue
		}
		_, err = f.WriteString(strconv.Itoa(memoryBytes))
		if errors.Join(err, f.Close()) == nil {
			return dir
		}
	}
	return ""
}

// charged is the most memory that the cgroup has counted.
func (p resourceLimits) charged() string {
	for _, name := range []string{"memory.peak", "memory.max_usage_in_bytes"} {
		if b, err := os.ReadFile(filepath.Join(p.cgroup, name)); err == nil && p.cgroup != "" {
			n, _ := strconv.ParseInt(strings.TrimSpace(string(b)), 10, 64)
			return fmt.Sprintf("%d MB with what the kernel holds and caches", n>>20)
		}
	}
	return "no cgroup"
}

// command returns a function that runs the binary under the limits.
func (p resourceLimits) command(binary string) func(args ...string) *exec.Cmd {
	script := fmt.Sprintf("ulimit -n %d && exec \"$0\" \"$@\"", descriptors)
	if p.cgroup != "" {
		script = fmt.Sprintf("echo $$ > %s/cgroup.procs && %s", p.cgroup, script)
	} else {
		script = fmt.Sprintf("export GOMEMLIMIT=%d; %s", memoryBytes*9/10, script)
	}
	return func(args ...string) *exec.Cmd {
		return exec.Command("sh", append([]string{"-c", script, binary}, args...)...)
	}
}
