package bolt

import (
	"os"

	"golang.org/x/sys/unix"
)

// readAhead has the kernel read the first bytes of a file in order. bbolt turns read-ahead off, so
// after a reboot the walks of Open would wait for the disk at every page.
func readAhead(f *os.File, size int64) {
	const step = 128 << 10 // the kernel may ignore the rest of a longer range
	for at := int64(0); at < size; at += step {
		_ = unix.Fadvise(int(f.Fd()), at, step, unix.FADV_WILLNEED) // it is only advice
	}
}
