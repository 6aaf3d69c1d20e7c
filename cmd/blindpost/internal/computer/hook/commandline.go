package hook

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"unicode/utf8"

	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/computer/agents"
	"blindpost/internal/util/shellquote"
)

// This file writes the shell lines that run the hook, and recognises them again.

// posixGuard runs the words that follow it if their program exists. Otherwise it only reads its input, so that settings
// which are synced to a machine without this program do no harm. The user's own shell may not be a POSIX one.
var posixGuard = []string{"/bin/sh", "-c", `test -x "$0" && exec "$0" "$@"; cat >/dev/null`}

// powerShellGuard is posixGuard for PowerShell, which needs & before a quoted program, and changes exit statuses.
const powerShellGuard = `if (Test-Path -LiteralPath %s) { & %s; exit $LASTEXITCODE }`

var (
	powerShellGuarded = regexp.MustCompile(`^if \(Test-Path -LiteralPath .*?\) \{ & (.*); exit \$LASTEXITCODE \}$`)
	powerShellWords   = regexp.MustCompile(`'(?:[^']|'')*'|[^\s']+`)
	// plainWord needs no quotes in any shell.
	plainWord = regexp.MustCompile(`^(?:[\w/][\w./:+-]*|--[\w=-]+)$`)
	// doubledPowerShellQuote matches what [shellquote.PowerShell] has escaped.
	doubledPowerShellQuote = regexp.MustCompile(`['‘’‚‛](['‘’‚‛])`)
)

// installedLine returns the line for an installed entry.
func installedLine(words []string) (line string, inPowerShell bool) {
	if runtime.GOOS == "windows" {
		return powerShellLine(words), true
	}
	return posixLine(slices.Concat(posixGuard, words)), false
}

// pastedLine returns the shell line that --print-config prints for the user to paste. On Windows, a line that needs no
// quotes works in any shell, and any other line is written for PowerShell.
func pastedLine(words []string) (line string, inPowerShell bool) {
	if runtime.GOOS != "windows" {
		return posixLine(words), false
	}
	if slices.ContainsFunc(words, func(word string) bool { return !plainWord.MatchString(filepath.ToSlash(word)) }) {
		return powerShellLine(words), true
	}
	return filepath.ToSlash(strings.Join(words, " ")), false
}

// addShell makes an entry run in PowerShell, if its line is for that.
func addShell(entry object, a agents.Agent, inPowerShell bool) {
	if inPowerShell {
		maps.Copy(entry, a.PowerShell)
	}
}

func posixLine(words []string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = shellquote.Word(word)
	}
	return strings.Join(quoted, " ")
}

func powerShellLine(words []string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = filepath.ToSlash(word)
		if !plainWord.MatchString(quoted[i]) {
			quoted[i] = shellquote.PowerShell(quoted[i])
		}
	}
	return fmt.Sprintf(powerShellGuard, quoted[0], strings.Join(quoted, " "))
}

// splitLine returns the command of a line, without its guard.
func splitLine(line string) (words []string) {
	match := powerShellGuarded.FindStringSubmatch(line)
	if match == nil {
		words = agents.ShellWords(line)
		if len(words) > len(posixGuard) && slices.Equal(words[:len(posixGuard)], posixGuard) {
			return words[len(posixGuard):]
		}
		return words
	}
	for _, word := range powerShellWords.FindAllString(match[1], -1) {
		if strings.HasPrefix(word, "'") {
			word = doubledPowerShellQuote.ReplaceAllString(word[1:len(word)-1], "$1")
		}
		words = append(words, word)
	}
	return words
}

// ownCommand returns the words of a shell line that runs this hook and nothing else, or nil.
func ownCommand(line string) []string {
	words := splitLine(line)
	if len(words) < 2 || words[1] != "hook" {
		return nil
	}
	self, _ := os.Executable()
	program := filepath.Base(words[0])
	if !strings.HasPrefix(program, "blindpost") && program != filepath.Base(self) {
		return nil
	}
	return words
}

// givenState returns --state, and "" if it is the default.
func (c *command) givenState() string {
	if c.Given("state") {
		return c.State
	}
	return ""
}

// commandWords returns the command of a hook with these flags, followed by those that all hooks take.
func (c *command) commandWords(state string, flags ...string) ([]string, error) {
	// A coding agent may have another PATH, so the program's path is absolute.
	self, _, err := terminal.Program()
	if err != nil {
		return nil, err
	}
	words := append([]string{self, "hook"}, flags...)
	if state != "" {
		absolute, err := filepath.Abs(state)
		if err != nil {
			return nil, err
		}
		words = append(words, "--state", absolute)
	}
	for _, word := range words {
		if !utf8.ValidString(word) {
			return nil, fmt.Errorf("the path %q must be valid UTF-8, because a coding agent's settings can hold nothing else: rename or move it", word)
		}
	}
	if c.Given("wait") {
		words = append(words, "--wait", c.wait.String())
	}
	return words, nil
}

// installedWords returns the command that an installed entry runs.
func (c *command) installedWords(a agents.Agent, state string) ([]string, error) {
	words, err := c.commandWords(state, "--agent", a.ID)
	if err != nil {
		return nil, err
	}
	if c.Given("idle") {
		words = append(words, "--idle", c.idle.String())
	}
	if c.replies {
		words = append(words, "--replies")
	}
	finishedAfter := installedFinishedAfter
	if c.Given("finished-after") {
		finishedAfter = c.finishedAfter
	}
	words = append(words, "--headless="+c.headless, "--finished-after", finishedAfter.String())
	if c.hold || !c.Given("hold") {
		words = append(words, "--hold")
	}
	return words, nil
}
