// Package jsonscan checks and splits JSON of any depth. An Agentknock payload may be nested as deeply as its frame
// allows, and encoding/json stops at 10,000 levels. The relay and the client library share this reader, so that the
// library reads whatever the relay accepts.
//
// It does not check that the text is UTF-8.
package jsonscan

import (
	"bytes"
	"encoding/json"
)

// Scanner reads JSON (RFC 8259). Its methods report false where the JSON is invalid.
type Scanner struct {
	b []byte
	i int
	// stack has one entry for each value that is open: true for an object.
	stack []bool
}

// New returns a Scanner at the first value of data.
func New(data []byte) Scanner {
	s := Scanner{b: data}
	s.space()
	return s
}

// End reads white space, and reports whether nothing follows it.
func (s *Scanner) End() bool {
	s.space()
	return s.i == len(s.b)
}

// Raw reads one value, and returns it as a subslice of the data.
func (s *Scanner) Raw() ([]byte, bool) {
	start := s.i
	ok := s.Value()
	return s.b[start:s.i:s.i], ok
}

func (s *Scanner) space() {
	for s.i < len(s.b) && (s.b[s.i] == ' ' || s.b[s.i] == '\t' || s.b[s.i] == '\n' || s.b[s.i] == '\r') {
		s.i++
	}
}

func (s *Scanner) eat(c byte) bool {
	if s.i < len(s.b) && s.b[s.i] == c {
		s.i++
		return true
	}
	return false
}

// list reads a comma-separated list between the brackets open and end. element reads each element.
func (s *Scanner) list(open, end byte, element func() bool) bool {
	if !s.eat(open) {
		return false
	}
	s.space()
	if s.eat(end) {
		return true
	}
	for element() {
		s.space()
		if !s.eat(',') {
			return s.eat(end)
		}
		s.space()
	}
	return false
}

// Object reads an object; member reads each value.
func (s *Scanner) Object(member func(name string) bool) bool {
	return s.list('{', '}', func() bool {
		name, ok := s.Text()
		s.space()
		if !ok || !s.eat(':') {
			return false
		}
		s.space()
		return member(name)
	})
}

// Value reads one value, without recursion: a frame can hold 130,000 nested arrays.
func (s *Scanner) Value() bool {
	s.stack = s.stack[:0]
	for {
		opened, ok := s.begin()
		if !ok {
			return false
		}
		if opened {
			continue
		}
		// A value has ended. Consume closing brackets up to the next comma.
		for {
			if len(s.stack) == 0 {
				return true
			}
			s.space()
			object := s.stack[len(s.stack)-1]
			if s.eat(',') {
				s.space()
				if object && !s.key() {
					return false
				}
				break
			}
			if !s.close(object) {
				return false
			}
		}
	}
}

// begin reads a scalar or an empty array or object, or opens one that is not empty.
func (s *Scanner) begin() (opened, ok bool) {
	if s.i == len(s.b) {
		return false, false
	}
	switch c := s.b[s.i]; c {
	case '{', '[':
		object := c == '{'
		s.i++
		s.stack = append(s.stack, object)
		s.space()
		if s.close(object) {
			return false, true
		}
		return true, !object || s.key()
	case '"':
		return false, s.str()
	case 't':
		return false, s.Word("true")
	case 'f':
		return false, s.Word("false")
	case 'n':
		return false, s.Word("null")
	default:
		return false, s.number()
	}
}

func (s *Scanner) close(object bool) bool {
	end := byte(']')
	if object {
		end = '}'
	}
	if !s.eat(end) {
		return false
	}
	s.stack = s.stack[:len(s.stack)-1]
	return true
}

// key reads the name of a member and the colon, up to its value.
func (s *Scanner) key() bool {
	if !s.str() {
		return false
	}
	s.space()
	if !s.eat(':') {
		return false
	}
	s.space()
	return true
}

// Word reads a literal, such as true.
func (s *Scanner) Word(w string) bool {
	if len(s.b)-s.i < len(w) || string(s.b[s.i:s.i+len(w)]) != w {
		return false
	}
	s.i += len(w)
	return true
}

func (s *Scanner) str() bool {
	if !s.eat('"') {
		return false
	}
	for {
		// Locals stay in registers, and most bytes of a frame pass through this loop.
		b := s.b
		i := s.i
		for i < len(b) && b[i] >= ' ' && b[i] != '"' && b[i] != '\\' {
			i++
		}
		s.i = i
		if !s.eat('\\') {
			return s.eat('"')
		}
		if !s.escape() {
			return false
		}
	}
}

func (s *Scanner) escape() bool {
	if s.i == len(s.b) {
		return false
	}
	c := s.b[s.i]
	s.i++
	switch c {
	case '"', '\\', '/', 'b', 'f', 'n', 'r', 't':
		return true
	case 'u':
		for range 4 {
			if s.i == len(s.b) || !isHex(s.b[s.i]) {
				return false
			}
			s.i++
		}
		return true
	}
	return false
}

func isHex(c byte) bool {
	return (c >= '0' && c <= '9') || (c|0x20 >= 'a' && c|0x20 <= 'f')
}

func (s *Scanner) number() bool {
	s.eat('-')
	if !s.eat('0') && !s.digits() {
		return false
	}
	if s.eat('.') && !s.digits() {
		return false
	}
	if s.eat('e') || s.eat('E') {
		if !s.eat('+') {
			s.eat('-')
		}
		return s.digits()
	}
	return true
}

// digits reads one or more digits.
func (s *Scanner) digits() bool {
	start := s.i
	for s.i < len(s.b) && s.b[s.i] >= '0' && s.b[s.i] <= '9' {
		s.i++
	}
	return s.i > start
}

// Text reads a string and decodes it.
func (s *Scanner) Text() (string, bool) {
	start := s.i
	if !s.str() {
		return "", false
	}
	return Unquote(s.b[start:s.i])
}

// Unquote decodes a value that a Scanner has read. It reports false if the value is not a string.
func Unquote(raw []byte) (string, bool) {
	if len(raw) < 2 || raw[0] != '"' {
		return "", false
	}
	if bytes.IndexByte(raw, '\\') < 0 {
		return string(raw[1 : len(raw)-1]), true
	}
	var v string
	err := json.Unmarshal(raw, &v)
	return v, err == nil
}
