package ask

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/procfs"

	"blindpost/internal/test/util/picturetest"
)

func pictureFile(t *testing.T, content []byte) string {
	path := filepath.Join(t.TempDir(), "picture")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// TestLargePictures runs the built binary with pictures of full size. It fails for too much memory, and never for a
// time. `make bench-ask` prints its figures.
func TestLargePictures(t *testing.T) {
	if testing.Short() {
		t.Skip("builds a binary")
	}
	c, _ := subscribedComputer(t, 0, "--messages-per-minute", "0")
	phone := c.pair("phone")

	photo := picturetest.JPEG(picturetest.Photo(4032, 3024))
	path := pictureFile(t, photo)
	var times, cpu []time.Duration
	for range *rounds {
		began := time.Now()
		cmd := exec.Command(c.binary, "notify", "--picture", path, "At the door")
		c.launch(cmd).Ends(0)
		cpu = append(cpu, (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Round(time.Millisecond))
		times = append(times, time.Since(began).Round(time.Millisecond))
	}
	slices.Sort(times)
	slices.Sort(cpu)
	fmt.Fprintf(t.Output(), "from a photo of 12 megapixels and %.1f MB to the relay: median %v, slowest %v of %d (aim 1s); median CPU %v\n",
		float64(len(photo))/1e6, times[len(times)/2], times[len(times)-1], len(times), cpu[len(cpu)/2])

	for name, file := range map[string][]byte{
		"a photo of 24 megapixels": picturetest.JPEG(picturetest.Photo(6000, 4000)),
		"a 5K screenshot":          picturetest.PNG(picturetest.Screenshot(5120, 2880)),
	} {
		// The peak is read while the command waits, because its rusage would include the memory of this process.
		cmd := exec.Command(c.binary, "ask", "--picture", pictureFile(t, file), name)
		ask := c.launch(cmd)
		phone.Request(name)
		peak := must(must(procfs.NewProc(cmd.Process.Pid)).NewStatus()).VmHWM / 1e6
		phone.Approve(name)
		ask.Ends(0)
		fmt.Fprintf(t.Output(), "peak memory of ask with %s: %d MB\n", name, peak)
		if peak > 150 {
			t.Errorf("ask with %s used %d MB at its peak, want at most 150", name, peak)
		}
	}
}
