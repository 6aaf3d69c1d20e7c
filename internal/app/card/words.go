package card

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/aymanbagabas/go-udiff/lcs"
)

// markWords marks the changed words in each run of removed lines and in the added lines that follow it.
func markWords(lines []Line) {
	size := 0
	for _, line := range lines {
		size += len(line.Parts[0])
	}
	if size > MaxSize {
		return // no phone is shown these lines as they are
	}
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
			markReplacement(lines[start:middle], lines[middle:end])
		}
		start = max(end, start+1)
	}
}

func markReplacement(removed, added []Line) {
	oldWords := words(removed)
	newWords := words(added)
	oldChanged := make([]bool, len(oldWords))
	newChanged := make([]bool, len(newWords))
	for _, d := range lcs.DiffLines(oldWords, newWords) {
		copy(oldChanged[d.Start:], slices.Repeat([]bool{true}, d.End-d.Start))
		copy(newChanged[d.ReplStart:], slices.Repeat([]bool{true}, d.ReplEnd-d.ReplStart))
	}
	setParts(removed, oldWords, oldChanged)
	setParts(added, newWords, newChanged)
}

func isWordRune(r rune) bool { return r == '_' || unicode.In(r, unicode.L, unicode.N, unicode.M) }

// words splits lines into words and single other characters. A line break ends each line.
func words(lines []Line) (all []string) {
	for _, line := range lines {
		for text := line.Parts[0]; text != ""; {
			n := len(text) - len(strings.TrimLeftFunc(text, isWordRune))
			if n == 0 {
				_, n = utf8.DecodeRuneInString(text)
			}
			all = append(all, text[:n])
			text = text[n:]
		}
		all = append(all, "\n")
	}
	return all
}

// setParts splits each line at the edges of its changes. words and changed cover all the lines.
func setParts(lines []Line, words []string, changed []bool) {
	for i := range lines {
		n := slices.Index(words, "\n")
		lines[i].Parts = splitParts(lines[i].Parts[0], words[:n], changed[:n])
		words = words[n+1:]
		changed = changed[n+1:]
	}
}

// splitParts returns the [Line.Parts] of a text that consists of words.
func splitParts(text string, words []string, changed []bool) (parts []string) {
	var start, at int     // offsets in text: of the current part, and of the current word
	var visible, kept int // bytes other than spaces: all, and the unchanged ones
	for i, word := range words {
		betweenChanges := i > 0 && i+1 < len(words) && changed[i-1] && changed[i+1]
		isChanged := changed[i] || (word == " " && betweenChanges)
		inChangedPart := len(parts)%2 == 1
		if isChanged != inChangedPart {
			parts = append(parts, text[start:at])
			start = at
		}
		at += len(word)
		if strings.TrimSpace(word) == "" {
			continue
		}
		visible += len(word)
		if !isChanged {
			kept += len(word)
		}
	}
	// If less than a quarter of the line is unchanged, highlighting words adds nothing to its + or - sign.
	if 4*kept < visible {
		return []string{text}
	}
	return append(parts, text[start:])
}
