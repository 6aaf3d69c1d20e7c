package statefile

import (
	"os"
	"sync"

	"blindpost/internal/util/textfile"
)

// SecretFile reads the file of a secret for all clients of one command. A regular file is read each time, so that
// replacing it takes effect. A pipe can be read only once, so its content is kept.
type SecretFile struct {
	mu      sync.Mutex
	isKept  bool
	content []byte
}

func (f *SecretFile) read(path string) ([]byte, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.isKept {
		return f.content, nil
	}
	mustKeep := isStream(path) // checked first, because its writer may then remove a named pipe
	content, err := textfile.Read(path, textfile.MaxState)
	if err == nil && mustKeep {
		f.isKept = true
		f.content = content
	}
	return content, err
}

func isStream(path string) bool {
	expanded, err := textfile.Path(path)
	if err != nil {
		return false
	}
	info, err := os.Stat(expanded)
	return err == nil && !info.Mode().IsRegular()
}
