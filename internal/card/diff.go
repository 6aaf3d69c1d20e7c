package card

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/aymanbagabas/go-udiff/lcs"
)

// Compare returns the diff of two versions of a text, with every line of both.
func Compare(label, before, after string) Block {
	a, b := splitLines(before), splitLines(after)
	// A final line break is shown, as an empty line, only where the versions differ in it.
	if (before == "" || strings.HasSuffix(before, "\n")) && (after == "" || strings.HasSuffix(after, "\n")) {
		a, b = a[:max(len(a)-1, 0)], b[:max(len(b)-1, 0)]
	}
	block := Block{Type: Diff, Label: label, Computed: true}
	add := func(op string, lines []string) {
		for _, text := range lines {
			block.Lines = append(block.Lines, Line{op, []string{text}})
		}
	}
	at := 0
	for _, d := range lcs.DiffLines(a, b) {
		add(" ", a[at:d.Start])
		add("-", a[d.Start:d.End])
		add("+", b[d.ReplStart:d.ReplEnd])
		at = d.End
	}
	add(" ", a[at:])
	markWords(block.Lines)
	return block
}

func splitLines(text string) []string {
	if text == "" {
		return nil
	}
	return strings.Split(text, "\n")
}

// Detail returns a diff if text is a unified diff, and code otherwise. The block's Content is text.
func Detail(text string) Block {
	if !strings.Contains(text, "\n@@ -") {
		return Block{Type: Code, Text: text}
	}
	hunk := regexp.MustCompile(`^@@ -\d+(?:,(\d+))? \+\d+(?:,(\d+))? @@`)
	count := func(digits string) int {
		if n, err := strconv.Atoi(digits); err == nil {
			return n
		}
		return 1
	}
	// A hunk's counts tell a removed line "-- x" from the header of the next file.
	block, isDiff, before, after := Block{Type: Diff}, false, 0, 0
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		switch op := line[:min(len(line), 1)]; {
		case (op == " " || op == "") && before > 0 && after > 0:
			before, after = before-1, after-1
		case op == "-" && before > 0:
			before--
		case op == "+" && after > 0:
			after--
		default:
			if m := hunk.FindStringSubmatch(line); m != nil && (isDiff || i > 0 && strings.HasPrefix(lines[i-1], "+++ ")) {
				isDiff, before, after = true, count(m[1]), count(m[2])
			}
			block.Lines = append(block.Lines, Line{"@", []string{line}})
			continue
		}
		block.Lines = append(block.Lines, patchLine(line))
	}
	if !isDiff {
		return Block{Type: Code, Text: text}
	}
	markWords(block.Lines)
	return block
}

// Patch returns the diff of a patch in which each line's first character says what it is. Its Content is text.
func Patch(label, text string) Block {
	block := Block{Type: Diff, Label: label}
	for line := range strings.SplitSeq(text, "\n") {
		block.Lines = append(block.Lines, patchLine(line))
	}
	markWords(block.Lines)
	return block
}

func patchLine(line string) Line {
	if line != "" && strings.Contains(" +-", line[:1]) {
		return Line{line[:1], []string{line[1:]}}
	}
	return Line{"@", []string{line}}
}

// markWords splits the parts of each run of removed lines and of the added lines that follow it.
func markWords(lines []Line) {
	skip := func(i int, op string) int {
		for i < len(lines) && lines[i].Op == op {
			i++
		}
		return i
	}
	for start := 0; start < len(lines); {
		middle := skip(start, "-")
		end := skip(middle, "+")
		if start < middle && middle < end {
			a, b := words(lines[start:middle]), words(lines[middle:end])
			removed, added := make([]bool, len(a)), make([]bool, len(b))
			for _, d := range lcs.DiffLines(a, b) {
				copy(removed[d.Start:], slices.Repeat([]bool{true}, d.End-d.Start))
				copy(added[d.ReplStart:], slices.Repeat([]bool{true}, d.ReplEnd-d.ReplStart))
			}
			setParts(lines[start:middle], a, removed)
			setParts(lines[middle:end], b, added)
		}
		start = max(end, start+1)
	}
}

// words splits lines into words and single other characters. A line break ends each line.
func words(lines []Line) (all []string) {
	for _, l := range lines {
		for text := l.Parts[0]; text != ""; {
			n := len(text) - len(strings.TrimLeftFunc(text, func(r rune) bool { return r == '_' || unicode.In(r, unicode.L, unicode.N, unicode.M) }))
			if n == 0 {
				_, n = utf8.DecodeRuneInString(text)
			}
			all, text = append(all, text[:n]), text[n:]
		}
		all = append(all, "\n")
	}
	return all
}

func setParts(lines []Line, words []string, changed []bool) {
	for i := range lines {
		text, n := lines[i].Parts[0], slices.Index(words, "\n")
		var parts []string
		start, at, visible, kept := 0, 0, 0, 0
		for j, word := range words[:n] {
			// A space between two changed words belongs to the change.
			is := changed[j] || word == " " && j > 0 && j+1 < n && changed[j-1] && changed[j+1]
			if is != (len(parts)%2 == 1) {
				parts, start = append(parts, text[start:at]), at
			}
			at += len(word)
			if strings.TrimSpace(word) != "" {
				if visible += len(word); !is {
					kept += len(word)
				}
			}
		}
		// Marks on nearly all of a line would say no more than its sign.
		if 4*kept >= visible {
			lines[i].Parts = append(parts, text[start:])
		}
		words, changed = words[n+1:], changed[n+1:]
	}
}
