package terminal

import (
	"regexp"
	"runtime"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"
)

// programs are those whose command lines we print, or pass on from another program's output.
const programs = `blindpost(?:\.exe)?|aws|docker|journalctl|loginctl|make|npx|ssh|sudo|systemctl|tail|tailscale|wsl\.exe`

// commandStart matches a variable for a POSIX shell or for PowerShell, PowerShell's call operator, or one of the programs.
// The program may have a path: the background process can have another PATH than the command that prints its errors.
var commandStart = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(?:[A-Z_]+=|\$env:|& '|(?:\S*[/\\])?(?:` + programs + `) |'.*[/\\](?:` + programs + `)' )`)
})

// IsCommand reports whether a line is a command to paste. Such a line must not be broken, because a shell would run its
// first part alone, for example without the flag that names the AWS account.
func IsCommand(line string) bool {
	line = strings.TrimLeftFunc(line, unicode.IsSpace)
	return commandStart().MatchString(line) || strings.HasPrefix(line, Command()+" ")
}

// Fold breaks the lines of a text that are longer than width, and keeps their indentation. It adds hanging to the
// indentation of an indented line's further parts. An indented command stays as it is, and so do lines that a backslash joins.
func Fold(text string, width int, hanging string) string {
	var folded []string
	previous := ""
	for line := range strings.SplitSeq(text, "\n") {
		joined := isContinued(previous) || isContinued(line)
		previous = line
		indented := strings.IndexFunc(line, unicode.IsSpace) == 0
		if utf8.RuneCountInString(line) <= width || joined || (indented && IsCommand(line)) {
			folded = append(folded, line)
			continue
		}
		indent := line[:len(line)-len(strings.TrimLeft(line, " "))]
		further := indent
		if indent != "" {
			further += hanging
		}
		for _, part := range Wrap(line, width-len(further)) {
			folded = append(folded, indent+part)
			indent = further
		}
	}
	return strings.Join(folded, "\n")
}

// BreakAtFlags returns a command as lines that a shell joins, with one flag on each further line. A command stays whole if it
// has quotes, within which a backslash would be text, and on Windows, whose shells continue a line differently.
func BreakAtFlags(command string) []string {
	if strings.ContainsAny(command, `'"`) || runtime.GOOS == "windows" {
		return []string{command}
	}
	return strings.Split(strings.ReplaceAll(command, " --", " \\\n  --"), "\n")
}

func isContinued(line string) bool { return strings.HasSuffix(line, ` \`) }

// unbreakable matches a word. It may have spaces between backticks, or within a command in single quotes. A backtick
// within a word or before a space opens nothing: one in another program's error would pair with that of our command.
var unbreakable = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile("(?:\\B`[^`\\s].*?`\\B|\\B'(?:" + programs + ") [^'\\n]*'|\\S)+")
})

// Wrap breaks a text into lines of at most width characters, between words. A longer word gets a line of its own.
// A quoted command counts as one word and keeps its spaces, so that it can be copied.
func Wrap(text string, width int) []string {
	var lines []string
	var current strings.Builder
	length := 0
	for _, word := range unbreakable().FindAllString(text, -1) {
		n := utf8.RuneCountInString(word)
		if length > 0 && length+1+n > width {
			lines = append(lines, current.String())
			current.Reset()
			length = 0
		}
		if length > 0 {
			current.WriteByte(' ')
			length++
		}
		current.WriteString(word)
		length += n
	}
	return append(lines, current.String())
}
