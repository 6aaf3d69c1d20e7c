package pemfile

import (
	"encoding/base64"
	"fmt"
	"regexp"
	"strings"
	"sync"
)

// block is one PEM block, or the place of a damaged one. encoding/pem is not used to find them:
// it skips what it cannot decode without a word, and knows no line numbers.
type block struct {
	label     string // such as CERTIFICATE
	line      int    // of its BEGIN marker
	der       []byte
	encrypted bool   // by a Proc-Type header
	damage    string // why there is no der, as the predicate of a [damageError]
}

func (b block) isKey() bool { return strings.HasSuffix(b.label, "PRIVATE KEY") }

// marker matches BEGIN and END markers, also those whose dashes an editor has changed.
var marker = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`([-‐‑–—]{1,5} ?)(BEGIN|END)\b ?([A-Z0-9 ]{0,40})([-‐‑–—]{0,5})`)
})

// damageError says what is wrong with a block.
type damageError struct{ subject, damage string }

func (e damageError) Error() string { return e.subject + " " + e.damage }

// scanner collects blocks line by line.
type scanner struct {
	blocks   []block
	open     *block // between its markers
	body     strings.Builder
	disabled bool // the last BEGIN marker was commented out, so its END marker is expected
}

// scan finds the blocks in a text. Text between blocks and comment lines are ignored. Markers
// may be indented or share a line.
func scan(text string) []block {
	var s scanner
	number := 0
	// Byte order marks remain inside a file that was concatenated from several.
	for line := range strings.Lines(strings.ReplaceAll(text, "\ufeff", "")) {
		number++
		line = strings.TrimSpace(line)
		// Inside a block, two slashes are base64.
		if s.open == nil && (strings.HasPrefix(line, "#") || strings.HasPrefix(line, ";") || strings.HasPrefix(line, "//")) {
			s.disabled = (s.disabled || strings.Contains(line, "-BEGIN ")) && !strings.Contains(line, "-END ")
			continue
		}
		s.scanLine(line, number)
	}
	s.abandon()
	return s.blocks
}

func (s *scanner) scanLine(line string, number int) {
	const dashes = "-----"
	from := 0
	for _, m := range marker().FindAllStringSubmatchIndex(line, -1) {
		before := line[m[2]:m[3]]
		word := line[m[4]:m[5]]
		label := strings.TrimSpace(line[m[6]:m[7]])
		after := line[m[8]:m[9]]
		if before != dashes && !strings.HasSuffix(label, "CERTIFICATE") && !strings.HasSuffix(label, "PRIVATE KEY") {
			continue // a heading such as "-- BEGIN ROOTS --"
		}
		s.content(line[from:m[0]])
		from = m[1]
		if word == "BEGIN" {
			s.abandon()
			s.open = &block{label: label, line: number}
			s.disabled = false
		}
		if s.open != nil && (before != dashes || after != dashes) {
			s.open.damage = fmt.Sprintf("is incomplete: its %s marker must have five plain dashes on each side", word)
		}
		if word == "END" {
			s.end(label, number)
		}
	}
	s.content(line[from:])
}

func (s *scanner) content(text string) {
	switch {
	case s.open == nil:
	case s.body.Len() == 0 && strings.Contains(text, ":"): // a header
		s.open.encrypted = s.open.encrypted || strings.Contains(text, "ENCRYPTED")
	default:
		for word := range strings.FieldsSeq(text) {
			s.body.WriteString(word)
		}
	}
}

// end closes the open block at an END marker.
func (s *scanner) end(label string, number int) {
	b := s.open
	body := s.body.String()
	switch {
	case b == nil && s.disabled:
		s.disabled = false
		return
	case b == nil:
		b = &block{label: label, line: number, damage: "is incomplete: it ends here and has no BEGIN marker"}
	case b.damage != "":
	case label != b.label:
		b.damage = fmt.Sprintf("is incomplete: the END marker in line %d is that of another kind of block", number)
	case strings.Contains(body, `\n`):
		b.damage = `has \n in place of line breaks, as in JSON: save it with real line breaks`
	default:
		der, err := base64.StdEncoding.DecodeString(body)
		if err != nil || len(der) == 0 {
			b.damage = fmt.Sprintf("is damaged: the text from here to line %d is not base64", number)
		}
		b.der = der
	}
	s.add(*b)
}

// abandon records that the open block, if there is one, has no END marker.
func (s *scanner) abandon() {
	if s.open != nil {
		s.open.damage = "is incomplete: it has no END marker"
		s.add(*s.open)
	}
}

func (s *scanner) add(b block) {
	s.blocks = append(s.blocks, b)
	s.open = nil
	s.body.Reset()
}
