package config

import (
	"bytes"
	"regexp"
)

// mistakes are the usual ways in which a line of a settings file is invalid YAML. The parser's own message speaks of tokens
// and contexts, and may be about a later line.
var mistakes = []struct {
	line  *regexp.Regexp
	cause string
}{
	{regexp.MustCompile(`^ *\t\s*[^\s#]`), "this line is indented with a tab: use spaces"},
	{regexp.MustCompile(`^ *[\x{a0}\x{2002}-\x{200b}\x{3000}]`), "this line is indented with a no-break or other special space: use plain spaces"},
	{regexp.MustCompile(`^ +[a-z][a-z0-9-]*:(\s|$)`), "wrong indentation: remove the space before the name of this setting"},
	{regexp.MustCompile(`^[a-z][a-z0-9-]*(\s*=|:\S)`), `write this line as "name: value", with a plain space after the colon`},
	{regexp.MustCompile("^```"), "remove this Markdown code fence"},
	{regexp.MustCompile(`^-[^\s-]`), "put a space after the dash"},
	{regexp.MustCompile(`^[a-z][a-z0-9-]*: +(\[[0-9a-fA-F:]+\]:\d|[*%@]|[^\s"'\[{#][^#]*: )`), "put this value in quotes"},
	{regexp.MustCompile(`^[a-z][a-z0-9-]*: +"[A-Za-z]:\\`), "a backslash in double quotes is an escape: use single quotes"},
}

// likelyCause looks for a usual mistake in the line where the parser has stopped, and in the two settings or entries
// before it. Without one it returns that line and "".
func likelyCause(data []byte, stopped int) (line int, cause string) {
	type numbered struct {
		number int
		text   []byte
	}
	var recent [3]numbered // the latest first
	number := 0
	for text := range bytes.SplitSeq(data, []byte("\n")) {
		number++
		if number > stopped {
			break
		}
		if bare := bytes.TrimSpace(text); len(bare) > 0 && bare[0] != '#' {
			copy(recent[1:], recent[:])
			recent[0] = numbered{number, text}
		}
	}
	for _, l := range recent {
		for _, m := range mistakes {
			if m.line.Match(l.text) {
				return l.number, m.cause
			}
		}
	}
	return stopped, ""
}
