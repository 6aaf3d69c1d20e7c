package terminal

import (
	"cmp"
	"fmt"
	"strings"
	"unicode/utf8"
)

// Fit breaks the long lines of a text between words, if the stream to which it goes is a terminal.
func Fit(stream any, text string) string {
	width, _, isTerminal := Size(stream)
	if !isTerminal {
		return text
	}
	return Fold(text, cmp.Or(width, defaultWidth)-1, "")
}

// Hang is [Fit] for one line that follows a head, such as a label or a bullet. Further lines are indented by the
// width of the head.
func Hang(stream any, head, text string) string {
	width, _, isTerminal := Size(stream)
	if !isTerminal {
		return head + text
	}
	return hang(head, text, cmp.Or(width, defaultWidth)-1)
}

func hang(head, text string, width int) string {
	indent := utf8.RuneCountInString(head)
	var lines []string
	for i, line := range Wrap(text, width-indent) {
		room := width - utf8.RuneCountInString(line)
		switch {
		case i == 0 && room >= indent:
			lines = append(lines, head+line)
			continue
		case i == 0:
			lines = append(lines, strings.TrimRight(head, " "))
		}
		// A long path or command moves left instead of running over the edge.
		lines = append(lines, fmt.Sprintf("%*s%s", max(0, min(indent, room)), "", line))
	}
	return strings.Join(lines, "\n")
}
