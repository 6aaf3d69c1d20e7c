package run

import (
	"bytes"
	"os"
	"slices"
)

// oldContent is a bounded sample of what a log held before the job started. A log that is rewritten during the job may
// have been emptied, or only trimmed or touched, so an offset no longer separates the lines of earlier runs from new ones.
type oldContent struct {
	beginning, end []byte
	// isPartial says that the log was longer than end.
	isPartial bool
}

func readOldContent(file *os.File, size int64) (oldContent, error) {
	beginning, err := readRange(file, 0, comparedBytes)
	if err != nil {
		return oldContent{}, err
	}
	end, err := readRange(file, size-readBackBytes, size)
	return oldContent{beginning: beginning, end: end, isPartial: size > readBackBytes}, err
}

// mayHaveUnknownLines reports whether the log still begins with old lines, of which the sample has only some.
func (o oldContent) mayHaveUnknownLines(file *os.File) bool {
	if !o.isPartial {
		return false
	}
	beginning, err := readRange(file, 0, comparedBytes)
	return err != nil || bytes.HasPrefix(o.beginning, beginning)
}

// removeFrom returns a text without the lines that may be old.
func (o oldContent) removeFrom(text []byte) []byte {
	known := map[string]bool{}
	for line := range bytes.Lines(o.end) {
		known[string(line)] = true
	}
	var kept []byte
	offset := 0
	for line := range bytes.Lines(text) {
		// A log that was trimmed to a number of bytes begins or ends within a line.
		mayBeCut := offset == 0 || !bytes.HasSuffix(line, []byte("\n"))
		offset += len(line)
		isOld := known[string(line)] || (mayBeCut && bytes.Contains(o.end, line))
		isBlank := len(bytes.Trim(line, " \t\r\n\x00")) == 0
		switch {
		case !isOld || isBlank:
			kept = append(kept, line...)
		case slices.Contains(line, 0):
			return nil // UTF-16 would lose its alignment or its byte order mark
		case o.isPartial:
			kept = nil // the lines before an old one may be older than the sample
		}
	}
	return kept
}
