package terminal

import (
	"runtime"

	"blindpost/internal/util/shellquote"
)

// WithVariable returns a command line that runs command with an environment variable.
func WithVariable(name, value, command string) string {
	if runtime.GOOS == "windows" {
		return "$env:" + name + "=" + shellquote.PowerShell(value) + "; " + command
	}
	return name + "=" + shellquote.Word(value) + " " + command
}
