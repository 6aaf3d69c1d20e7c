package card

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/aymanbagabas/go-udiff/lcs"
)

// Compare returns the diff of two versions of a passage, with every line of both. A passage usually ends within a
// line, so a heading says when it ends with a line break.
func Compare(label, before, after string) Block {
	block := compareLines(label, before, after)
	if endsLine(before) && endsLine(after) && before+after != "" {
		block.Lines = append(block.Lines, heading(`\ Ends with a line break`))
	}
	return block
}

// CompareFiles is [Compare] for whole files. A file usually ends with a line break, so a heading says when one
// does not.
func CompareFiles(label, before, after string) Block {
	block := compareLines(label, before, after)
	if !endsLine(before) {
		block.Lines = append(block.Lines, heading(`\ No line break at the end of the old file`))
	}
	if !endsLine(after) {
		block.Lines = append(block.Lines, heading(`\ No line break at the end of the new file`))
	}
	return block
}

// endsLine reports whether a text consists of whole lines.
func endsLine(text string) bool { return text == "" || strings.HasSuffix(text, "\n") }

// compareLines shows a final line break, as an empty line, only where the versions differ in it.
func compareLines(label, before, after string) Block {
	oldLines := splitLines(before)
	newLines := splitLines(after)
	if endsLine(before) && endsLine(after) {
		oldLines = oldLines[:max(len(oldLines)-1, 0)]
		newLines = newLines[:max(len(newLines)-1, 0)]
	}
	block := Block{Type: Diff, Label: label, Computed: true}
	add := func(op string, lines []string) {
		for _, text := range lines {
			block.Lines = append(block.Lines, Line{op, []string{text}})
		}
	}
	at := 0
	for _, d := range lcs.DiffLines(oldLines, newLines) {
		add(" ", oldLines[at:d.Start])
		add("-", oldLines[d.Start:d.End])
		add("+", newLines[d.ReplStart:d.ReplEnd])
		at = d.End
	}
	add(" ", oldLines[at:])
	markWords(block.Lines)
	return block
}

// splitLines leaves all that follows the first [MaxSize] bytes in one piece. A card of that size is refused, or cut
// and split again, and millions of short lines would take hundreds of megabytes.
func splitLines(text string) []string {
	if text == "" {
		return nil
	}
	if len(text) <= MaxSize {
		return strings.Split(text, "\n")
	}
	lines := strings.SplitN(text, "\n", strings.Count(text[:MaxSize], "\n")+2)
	if before, ok := strings.CutSuffix(lines[len(lines)-1], "\n"); ok {
		lines[len(lines)-1] = before
		lines = append(lines, "")
	}
	return lines
}

var hunkHeader = regexp.MustCompile(`^@@ -\d+(?:,(\d+))? \+\d+(?:,(\d+))? @@`)

// hunk counts the lines that a hunk of a unified diff still has on each side. The counts tell a removed line "-- x"
// from the header of the next file.
type hunk struct{ before, after int }

func parseHunk(line string) (h hunk, ok bool) {
	match := hunkHeader.FindStringSubmatch(line)
	if match == nil {
		return hunk{}, false
	}
	count := func(digits string) int {
		if n, err := strconv.Atoi(digits); err == nil {
			return n
		}
		return 1
	}
	return hunk{before: count(match[1]), after: count(match[2])}, true
}

// tryConsume counts a line and returns true if the line belongs to the hunk.
func (h *hunk) tryConsume(line string) bool {
	op := line[:min(len(line), 1)]
	isContext := op == " " || op == ""
	switch {
	case isContext && h.before > 0 && h.after > 0:
		h.before--
		h.after--
	case op == "-" && h.before > 0:
		h.before--
	case op == "+" && h.after > 0:
		h.after--
	default:
		return false
	}
	return true
}

// Detail returns a diff if text is a unified diff, and code otherwise. The block's Content is text.
func Detail(text string) Block {
	code := Block{Type: Code, Text: text}
	if !strings.Contains(text, "\n@@ -") {
		return code
	}
	lines := splitLines(text)
	block := Block{Type: Diff, Lines: make([]Line, 0, len(lines))}
	isDiff := false
	var current hunk
	for i, line := range lines {
		if current.tryConsume(line) {
			block.Lines = append(block.Lines, patchLine(line))
			continue
		}
		followsFileHeader := i > 0 && strings.HasPrefix(lines[i-1], "+++ ")
		if next, ok := parseHunk(line); ok && (isDiff || followsFileHeader) {
			isDiff = true
			current = next
		}
		block.Lines = append(block.Lines, heading(line))
	}
	if !isDiff {
		return code
	}
	markWords(block.Lines)
	return block
}

// Patch returns the diff of a patch in which each line's first character says what it is. Its Content is text.
func Patch(label, text string) Block {
	block := Block{Type: Diff, Label: label}
	for _, line := range splitLines(text) {
		block.Lines = append(block.Lines, patchLine(line))
	}
	markWords(block.Lines)
	return block
}

func patchLine(line string) Line {
	if line != "" && strings.Contains(" +-", line[:1]) {
		return Line{line[:1], []string{line[1:]}}
	}
	return heading(line)
}

func heading(text string) Line { return Line{"@", []string{text}} }
