package readable

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"
)

// escapeSequence matches one sequence of ECMA-48 at the start of a text: a control sequence, whose parameters and
// final character are the groups, a string such as a link or a window title, or a short escape. A string that is
// not closed in its line is none, so that it cannot swallow the rest.
var escapeSequence = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^\x1b(?:\[([0-?]*)[ -/]*([@-~])|[\]PX^_][^\a\x1b\n]*(?:\a|\x1b\\)|[()#%][0-~]|[78=>DEMc])`)
})

// Screen prepares the text of a notification: what a terminal would show in the end, without colours. A line that
// was rewritten counts once, as its last version. In a text without any LF or escape, a CR ends a line, as it does for
// serial devices and old programs.
func Screen(text string) string {
	if !strings.ContainsAny(text, "\x1b\r\b\a") {
		return text
	}
	if !strings.ContainsAny(text, "\n\x1b") {
		text = strings.ReplaceAll(text, "\r", "\n")
	}
	s := screen{lines: [][]byte{nil}}
	s.past.Grow(len(text))
	for text != "" {
		r, size := utf8.DecodeRuneInString(text)
		switch r {
		case '\a':
		case '\b':
			s.moveLeft(1)
		case '\r':
			s.moveTo(s.row)
		case '\n':
			s.lineFeed()
		case '\x1b':
			if m := escapeSequence().FindStringSubmatch(text); m != nil {
				s.control(m[1], m[2])
				size = len(m[0])
				break
			}
			fallthrough
		default:
			s.put(r)
		}
		text = text[size:]
	}
	s.moveTo(s.row)
	s.scroll(len(s.lines))
	return strings.TrimSuffix(s.past.String(), "\n")
}

// screenHeight is how many lines the cursor can go up at least. No terminal is higher.
const screenHeight = 1000

// screen is as much of a terminal as progress bars use. It never clears more than the line that is being rewritten,
// because an error above the cursor is what the reader wants to see.
type screen struct {
	// past has the lines that have scrolled out of the cursor's reach.
	past  strings.Builder
	lines [][]byte
	row   int
	// ahead has the characters to the right of the cursor, the nearest last. lines[row] ends at the cursor.
	ahead []byte
	// returned says that the cursor went to the start of the line, so that the next character begins a new version.
	// Until then the line stays whole.
	returned bool
}

func (s *screen) scroll(count int) {
	for _, line := range s.lines[:count] {
		s.past.Write(line)
		s.past.WriteByte('\n')
	}
	s.lines = slices.Delete(s.lines, 0, count)
	s.row -= count
}

func (s *screen) lineFeed() {
	if s.row == len(s.lines)-1 {
		s.lines = append(s.lines, nil)
	}
	s.moveTo(s.row + 1)
	if s.row == 2*screenHeight {
		s.scroll(screenHeight)
	}
}

func (s *screen) moveTo(row int) {
	for len(s.ahead) > 0 {
		s.lines[s.row] = utf8.AppendRune(s.lines[s.row], pop(&s.ahead))
	}
	s.row = min(max(row, 0), len(s.lines)-1)
	s.returned = true
}

func (s *screen) atStart() bool { return s.returned || len(s.lines[s.row]) == 0 }

func (s *screen) moveLeft(count int) {
	for ; count > 0 && !s.atStart(); count-- {
		s.ahead = utf8.AppendRune(s.ahead, pop(&s.lines[s.row]))
	}
}

// pop removes the last character of a text, if it has one.
func pop(text *[]byte) rune {
	r, size := utf8.DecodeLastRune(*text)
	*text = (*text)[:len(*text)-size]
	return r
}

func (s *screen) put(r rune) {
	if s.returned {
		s.eraseAhead()
		s.returned = false
	}
	pop(&s.ahead)
	s.lines[s.row] = utf8.AppendRune(s.lines[s.row], r)
}

func (s *screen) eraseAhead() {
	s.ahead = s.ahead[:0]
	if s.returned {
		s.lines[s.row] = s.lines[s.row][:0]
	}
}

// control applies a control sequence. A and F move the cursor up, B and E down, D left and G to a column, and K erases
// within the line. Any other sequence is dropped.
func (s *screen) control(parameter, final string) {
	n, err := strconv.ParseUint(parameter, 10, 16)
	if err != nil && parameter != "" {
		return
	}
	count := max(int(n), 1)
	switch final {
	case "A", "F":
		s.moveTo(s.row - count)
	case "B", "E":
		s.moveTo(s.row + count)
	case "D":
		s.moveLeft(count)
		if s.atStart() {
			s.moveTo(s.row)
		}
	case "G":
		if count == 1 {
			s.moveTo(s.row)
		}
	case "K":
		if n > 0 {
			s.moveTo(s.row)
		}
		s.eraseAhead()
	}
}
