package bench

import (
	"fmt"
	"os"
)

// benchFolder creates a folder for databases in dir, and reports whether it is on an in-memory file
// system. If dir is "", it prefers a location on a disk, so that durable writes really are durable.
func benchFolder(dir string) (path string, memory bool, err error) {
	places := []string{dir}
	if dir == "" {
		places = []string{os.TempDir(), "/var/tmp", "."}
	}
	for _, p := range places {
		path, err = os.MkdirTemp(p, "blindpost-bench-")
		if err != nil {
			continue
		}
		if !inMemory(path) {
			return path, false, nil
		}
		_ = os.Remove(path)
		memory = true
	}
	if !memory {
		return "", false, fmt.Errorf("failed to create a folder for the database: %w", err)
	}
	if path, err = os.MkdirTemp(dir, "blindpost-bench-"); err != nil {
		return "", false, fmt.Errorf("failed to create a folder for the database: %w", err)
	}
	return path, true, nil
}
