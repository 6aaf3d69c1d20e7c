package agentknock

import (
	"encoding/json"
	"strconv"
)

// The append functions add a member to an open JSON object, unless its value is zero or empty.

func appendName(b []byte, name string) []byte {
	if b[len(b)-1] != '{' {
		b = append(b, ',')
	}
	return append(append(append(b, '"'), name...), '"', ':')
}

// appendWord escapes nothing, so it takes only constants and ids that were checked.
func appendWord(b []byte, name, word string) []byte {
	if word == "" {
		return b
	}
	return append(append(append(appendName(b, name), '"'), word...), '"')
}

func appendNumber(b []byte, name string, n int64) []byte {
	if n == 0 {
		return b
	}
	return strconv.AppendInt(appendName(b, name), n, 10)
}

func appendFlag(b []byte, name string, set bool) []byte {
	if !set {
		return b
	}
	return append(appendName(b, name), "true"...)
}

func appendList[T string | uint32](b []byte, name string, list []T) []byte {
	if len(list) == 0 {
		return b
	}
	return append(appendName(b, name), encode(list).Data...)
}

// The read functions read the next value, and report false if it has another type.

func readText[T ~string](s *scanner, to *T) bool {
	text, ok := s.text()
	*to = T(text)
	return ok
}

func readNumber[T ~uint8 | int | int64](s *scanner, to *T) bool {
	start := s.i
	ok := s.number()
	n, err := strconv.ParseInt(string(s.b[start:s.i]), 10, 64)
	*to = T(n)
	return ok && err == nil
}

func readFlag(s *scanner, to *bool) bool {
	*to = s.word("true")
	return *to || s.word("false")
}

// readAny leaves a value to encoding/json. It is for the rare ones.
func readAny(s *scanner, to any) bool {
	start := s.i
	return s.value() && json.Unmarshal(s.b[start:s.i], to) == nil
}
