package main

import (
	"fmt"
	"strings"
)

// The widths of the trace's columns. With the gaps between them, they fit a terminal of 80 columns.
const (
	triggerWidth  = 26 // for "$default presence_request,"
	functionWidth = 10
	effectsWidth  = 40
)

// formatRow aligns the columns of one invocation. A text that is too long continues in its own column.
func formatRow(trigger, function, effects string) string {
	columns := [][]string{wrap(trigger, triggerWidth), {function}, wrap(effects, effectsWidth)}
	var row strings.Builder
	for n := range max(len(columns[0]), len(columns[2])) {
		var cells [3]string
		for i, lines := range columns {
			if n < len(lines) {
				cells[i] = lines[n]
			}
		}
		line := fmt.Sprintf("%-*s  %-*s  %s", triggerWidth, cells[0], functionWidth, cells[1], cells[2])
		fmt.Fprintln(&row, strings.TrimRight(line, " "))
	}
	return row.String()
}

// wrap breaks ASCII text into lines.
func wrap(text string, width int) (lines []string) {
	for len(text) > width {
		end := endOfLine(text, width)
		lines = append(lines, text[:end])
		text = strings.TrimPrefix(text[end:], " ")
	}
	return append(lines, text)
}

// endOfLine prefers the end of a clause to that of a list's item, and that to the end of a word.
func endOfLine(text string, width int) int {
	for _, mark := range []string{";", ",", ""} {
		if i := strings.LastIndex(text[:width+1], mark+" "); i > 0 {
			return i + len(mark)
		}
	}
	return width
}
