package config

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"blindpost/shared/settings"
)

// This file limits the memory that a huge, invalid settings file can use. The YAML library parses only whole documents,
// and needs about 300 bytes for each value. A "dense" file, one with very many values, is therefore first checked in
// prefixes of doubling length. The number of values is estimated by counting "marks", the bytes that can separate them.

const (
	// denseMarks is how many marks make a file dense. Fewer take at most 100 MB, and 100,000 admitted ids have fewer.
	denseMarks = 250_000
	// firstMarks is how many marks the first prefix has.
	firstMarks = 4000
	// maxOpenBrackets is the most brackets that are closed at the end of a prefix. Ordinary settings nest less deeply.
	maxOpenBrackets = 5
)

// isNodeMark reports whether a byte can separate two YAML values. There is at least one such byte between any two
// values.
func isNodeMark(c byte) bool { return strings.IndexByte(",:\n[{", c) >= 0 }

// endsEntry reports whether a file can be cut behind a byte. A colon at the end would turn a value into a name.
func endsEntry(c byte) bool { return c == ',' || c == '\n' }

// checkDense returns the mistakes in the beginning of a dense file.
func checkDense(name string, data []byte) error {
	var ends []int
	marks := 0
	for i, c := range data {
		if !isNodeMark(c) {
			continue
		}
		marks++
		if marks >= firstMarks<<len(ends) && endsEntry(c) {
			ends = append(ends, i+1)
		}
	}
	if marks < denseMarks || len(ends) == 0 {
		return nil
	}
	for _, end := range ends[:len(ends)-1] { // the last would cost nearly as much as the whole
		if err := checkBeginning(name, data[:end]); err != nil {
			return err
		}
	}
	return nil
}

// checkBeginning returns mistakes that every file with this beginning has. The cut may be within brackets, and a
// bracket may be part of a comment or a string, so it tries the ways to close the last few.
func checkBeginning(name string, beginning []byte) error {
	text := slices.Concat(beginning, []byte("\n"))
	closers := closersOf(beginning)
	for n := 0; n <= min(len(closers), maxOpenBrackets); n++ {
		root, err := onlyDocument(name, append(text, closers[:n]...))
		if errors.Is(err, errSecondDocument) {
			return err
		}
		if err != nil || root == nil {
			continue
		}
		dropLastValue(root)
		v := settings.For(settings.Binary, settings.Line)
		return setRoot(&v, name, root)
	}
	return nil
}

// closersOf returns the brackets that would close the open ones of a text.
func closersOf(text []byte) (closers []byte) {
	for _, c := range text {
		switch {
		case c == '[':
			closers = append(closers, ']')
		case c == '{':
			closers = append(closers, '}')
		case bytes.HasSuffix(closers, []byte{c}):
			closers = closers[:len(closers)-1]
		}
	}
	slices.Reverse(closers)
	return closers
}

// dropLastValue removes the value that the cut may have changed, with its name if it has one.
func dropLastValue(n *yaml.Node) {
	last := len(n.Content) - 1
	switch {
	case last < 0:
	case len(n.Content[last].Content) > 0:
		dropLastValue(n.Content[last])
	case n.Kind == yaml.MappingNode:
		n.Content = n.Content[:last-1]
	default:
		n.Content = n.Content[:last]
	}
}
