package browser

import "strings"

// separators are the characters of JavaScript beside which a space has no meaning.
const separators = "{}()[],;:=?&|"

// operators need a space only between two of them, as in a - -b.
const operators = "+-*%<>!/"

// compactScript removes white space and comments from linked code, which a phone must fetch before it can show a request.
// Names and the comment that names each module stay, so that the served code can be compared with its source.
func compactScript(code []byte) []byte {
	out := make([]byte, 0, len(code))
	for line := range strings.Lines(string(code)) {
		if strings.HasPrefix(line, "//") || usesModules(line) {
			if len(out) > 0 && out[len(out)-1] != '\n' {
				out = append(out, '\n')
			}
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
		case rest == "\n" && len(out) > 0 && strings.ContainsRune(";{,", rune(out[len(out)-1])):
			return out // elsewhere, a line break may end a statement
		case rest[0] == ' ' && isNeedlessSpace(out, rest[1:]):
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

func isNeedlessSpace(before []byte, after string) bool {
	if len(before) == 0 || after == "" {
		return false
	}
	left := string(before[len(before)-1:])
	right := after[:1]
	if left == " " || strings.Contains(separators, left) || strings.Contains(separators, right) {
		return true
	}
	return strings.Contains(operators, left) != strings.Contains(operators, right)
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
