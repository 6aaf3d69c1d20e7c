package statefile

import (
	"os"
	"path/filepath"
	"time"
)

// IsRecent reports whether a file's time is near the present. One far in the future comes from a wrong clock.
func IsRecent(path string, within time.Duration) bool {
	info, err := os.Stat(path)
	return err == nil && time.Since(info.ModTime()).Abs() < within
}

// SlowProbeFile returns the file whose time says when a command's attempt to reach the relay has last failed slowly.
func (p Place) SlowProbeFile() string { return filepath.Join(p.RunDir(), "slow-probe") }
