package atomicfile

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// A temporary file is called .blindpost-PID-RANDOM. That of v0.4.0 is called .blindpost-RANDOM.
const prefix = ".blindpost-"

// abandonedAfter is the age from which a temporary file is removed if nothing is known about its writer.
const abandonedAfter = time.Hour

// writerState is what can be learned about the writer of a temporary file.
type writerState int

const (
	writerUnknown writerState = iota
	writerActive
	writerGone
)

// createTemporary makes a file that [Sweep] leaves alone until it is closed.
func createTemporary(dir string) (*os.File, error) {
	for {
		f, err := os.CreateTemp(dir, fmt.Sprintf("%s%d-*", prefix, os.Getpid()))
		if err != nil || lockTemporary(f) {
			return f, err
		}
		// A concurrent Sweep found the file before it was locked, and removes it. Try again with a new one.
		_ = f.Close()
	}
}

// Sweep removes this user's temporary files from a directory, unless they are being written. It ignores errors,
// because no write depends on it.
func Sweep(dir string) {
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		pid, isTemporary := parseName(entry.Name())
		if !isTemporary {
			continue
		}
		if info, err := entry.Info(); err == nil && info.Mode().IsRegular() && isOwn(info) {
			removeIfAbandoned(filepath.Join(dir, entry.Name()), pid, info)
		}
	}
}

func removeIfAbandoned(path string, pid int, info fs.FileInfo) {
	state := writerUnknown
	if pid != 0 {
		var release func()
		state, release = probeWriter(path, pid)
		defer release()
	}
	isOld := time.Since(info.ModTime()) >= abandonedAfter
	if state == writerGone || (state == writerUnknown && isOld) {
		_ = os.Remove(path)
	}
}

// parseName returns a pid of 0 for a temporary file that does not name its writer.
func parseName(name string) (pid int, isTemporary bool) {
	rest, hasPrefix := strings.CutPrefix(name, prefix)
	if !hasPrefix {
		return 0, false
	}
	writer, random, namesWriter := strings.Cut(rest, "-")
	if !namesWriter {
		return 0, isNumber(rest)
	}
	pid, _ = strconv.Atoi(writer)
	return pid, isNumber(writer) && isNumber(random)
}

func isNumber(s string) bool {
	_, err := strconv.ParseUint(s, 10, 32)
	return err == nil
}
