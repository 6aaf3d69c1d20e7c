package bolt

import (
	"os"

	"golang.org/x/sys/unix"
)

// readAhead asks the kernel to prefetch the first size bytes of a file. bbolt turns read-ahead off,
// so after a reboot the walks of Open would wait for the disk at every page.
func readAhead(f *os.File, size int64) {
	const step = 128 << 10 // the kernel may ignore the rest of a longer range
	for at := int64(0); at < size; at += step {
		_ = unix.Fadvise(int(f.Fd()), at, step, unix.FADV_WILLNEED) // it is only advice
	}
}

// Release takes the pages of the file out of the resident set. They stay in the kernel's cache, and
// a read maps them again. Otherwise the whole file counts as memory of the process, also for the
// OOM killer, because Open reads all of it.
func (t *Table) Release() {
	tx, err := t.begin() // the mapping does not move during a transaction
	if err != nil {
		return
	}
	_, _, _ = unix.Syscall(unix.SYS_MADVISE, tx.DB().Info().Data, uintptr(tx.Size()), unix.MADV_DONTNEED) // it is only advice
	_ = t.end(tx, nil)
}
