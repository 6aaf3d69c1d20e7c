package terminal

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"

	"blindpost/cmd/blindpost/internal/cli/escape"
	"blindpost/internal/util/shellquote"
)

// Program returns the absolute path of this program, and whether a shell finds it as `blindpost`. It prefers the path
// on the PATH, which may be a link that outlives an upgrade.
func Program() (path string, onPath bool, _ error) {
	self, err := os.Executable()
	if err != nil {
		return "", false, fmt.Errorf("failed to find this program: %w", err)
	}
	if found, err := exec.LookPath("blindpost"); err == nil && filepath.IsAbs(found) && isSameFile(found, self) {
		return found, true, nil
	}
	return self, false, nil
}

func isSameFile(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}

// Command returns a line that runs this program when it is pasted into a shell on this computer.
func Command(args ...string) string {
	program, onPath, err := Program()
	if onPath || err != nil {
		program = "blindpost"
	}
	return commandLine(runtime.GOOS, append([]string{program}, args...))
}

// OnOwnLine returns a line break and an indented command, to follow the sentence that introduces it. It adds
// no backticks, because a shell would run the command's output if they were pasted too. [Fit] does not break the
// line, provided that [IsCommand] knows its program.
func OnOwnLine(command string) string { return "\n    " + escape.Line(command) }

// Word quotes one argument of a command for this computer's shell.
func Word(word string) string { return quote(runtime.GOOS, word) }

func quote(goos, word string) string {
	if goos == "windows" {
		return powerShellWord(word)
	}
	return shellquote.Word(word)
}

// commandLine quotes words for a POSIX shell, or for PowerShell on Windows.
func commandLine(goos string, words []string) string {
	var quoted []string
	for _, word := range words {
		quoted = append(quoted, quote(goos, word))
	}
	line := strings.Join(quoted, " ")
	if goos == "windows" && strings.HasPrefix(line, "'") {
		return "& " + line // PowerShell would take the quoted program for a string
	}
	return line
}

const unquoted = `abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/:._-+\`

func powerShellWord(word string) string {
	if word != "" && strings.Trim(word, unquoted) == "" {
		return word
	}
	return shellquote.PowerShell(word)
}
