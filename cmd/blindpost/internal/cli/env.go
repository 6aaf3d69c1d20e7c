package cli

import (
	"io"
	"slices"
	"strings"
)

// Env is what a command may use of the outside world.
type Env struct {
	Stdin  io.Reader
	Stdout io.Writer
	Stderr io.Writer
	// Environ is the environment in the form of os.Environ.
	Environ []string
}

// Variable returns an environment variable, or "".
func (e Env) Variable(name string) string {
	// The last one counts, as it does for package os.
	for _, kv := range slices.Backward(e.Environ) {
		if key, value, ok := strings.Cut(kv, "="); ok && key == name {
			return value
		}
	}
	return ""
}
