package browser

import "strings"

// separators are the characters of JavaScript beside which a space has no meaning.
const separators = "{}()[],;:=?&|"

// compactScript removes spaces and comments from linked code, which a phone must fetch before it can show a request.
// Names, line breaks and the comment that names each module stay, so that the served code can be compared with its source.
func compactScript(code []byte) []byte {
	out := make([]byte, 0, len(code))
	for line := range strings.Lines(string(code)) {
		if strings.HasPrefix(line, "//") || usesModules(line) {
			out = append(out, line...)
		} else {
			out = appendCompactLine(out, line)
		}
	}
	return out
}

// appendCompactLine appends a line without its comments and needless spaces. Only a parser could find the end of
// a template or a regular expression, so the line is copied unchanged from where one may begin.
func appendCompactLine(out []byte, rest string) []byte {
	for rest != "" {
		length := 1
		switch {
		case strings.HasPrefix(rest, "//"):
			return append(out, '\n')
		case strings.HasPrefix(rest, "/*") && strings.Contains(rest[2:], "*/"):
			_, after, _ := strings.Cut(rest[2:], "*/")
			rest = " " + after
			continue
		case rest[0] == ' ' && isBesideSeparator(out, rest[1:]):
			rest = rest[1:]
			continue
		case strings.Contains("/`'", rest[:1]):
			length = len(rest)
		case rest[0] == '"':
			length = stringLength(rest)
		}
		out = append(out, rest[:length]...)
		rest = rest[length:]
	}
	return out
}

func isBesideSeparator(before []byte, after string) bool {
	if len(before) == 0 || after == "" {
		return false
	}
	return strings.ContainsRune(separators, rune(before[len(before)-1])) || strings.Contains(separators, after[:1])
}

// stringLength returns the length of the string literal in double quotes with which code begins.
func stringLength(code string) int {
	for i := 1; i < len(code); i++ {
		switch code[i] {
		case '\\':
			i++
		case '"':
			return i + 1
		}
	}
	return len(code)
}

// compactStyles removes the indentation of a style sheet, and the comments that begin a line.
func compactStyles(sheet []byte) []byte {
	return []byte(strings.Join(codeLines(string(sheet)), ""))
}
