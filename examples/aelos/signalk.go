package main

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"strings"

	"blindpost/shared/client/aelos"
)

// maxLine bounds the memory for a line of input.
const maxLine = 1 << 20

var (
	errLongLine    = errors.New("a line must be shorter than 1 MiB")
	errUnknownSelf = errors.New("deltas with a vessel's id are skipped, because no hello line has named this boat; " +
		`if they are its own, begin the input with {"self":"THEIR-CONTEXT"}`)
)

// message is a line of a Signal K stream: a server's hello, which has Version or Self, or a delta.
type message struct {
	Version, Self string
	Context       string
	Updates       []update
}

type update struct {
	SourceID  string `json:"$source"`
	Source    source
	Timestamp string
	Values    []struct {
		Path  *string
		Value json.RawMessage
	}
}

type source struct {
	Label, Type, CanName, Talker string
	// Src is an NMEA 2000 address. Some converters write it as a number, and others as a string.
	Src any
}

// UnmarshalJSON also takes a string, as some converters write it. It ignores whatever else has the wrong type, because
// the values are of use without their source.
func (s *source) UnmarshalJSON(text []byte) error {
	type object source // without this method
	var target any = (*object)(s)
	if bytes.HasPrefix(text, []byte(`"`)) {
		target = &s.Label
	}
	_ = json.Unmarshal(text, target)
	return nil
}

// id joins the name of a bus and that of a device on it, as in "NMEA0183.GP".
func (s *source) id() string {
	src := ""
	if s.Src != nil {
		src = fmt.Sprint(s.Src)
	}
	bus := cmp.Or(s.Label, s.Type)
	device := cmp.Or(s.CanName, src, s.Talker)
	if bus == "" || device == "" {
		return bus + device
	}
	return bus + "." + device
}

// readDeltas passes the boat's own readings to add, until the end of the input. It reports what it cannot read or add
// with the line's number, and goes on.
func readDeltas(input io.Reader, add func(aelos.Reading) error, log *log.Logger) error {
	lines := bufio.NewReaderSize(input, maxLine)
	var s stream
	for number := 1; ; number++ {
		line, err := readLine(lines)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil && !errors.Is(err, errLongLine) {
			return fmt.Errorf("failed to read the input: %w", err)
		}
		var readings []aelos.Reading
		if len(line) > 0 {
			readings, err = s.parse(line)
		}
		for _, r := range readings {
			err = cmp.Or(add(r), err)
		}
		if err != nil {
			log.Printf("line %d: %v", number, err)
		}
	}
}

// readLine returns the next line. It skips one that is too long, whereas a bufio.Scanner would stop there.
func readLine(lines *bufio.Reader) ([]byte, error) {
	line, hasMore, err := lines.ReadLine()
	if !hasMore {
		return trim(line), err
	}
	for hasMore {
		_, hasMore, err = lines.ReadLine()
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	return nil, errLongLine
}

// trim removes white space, and the byte order mark with which some editors begin a file.
func trim(text []byte) []byte { return bytes.TrimSpace(bytes.TrimPrefix(text, []byte("\ufeff"))) }

// stream remembers by which context the server calls this boat.
type stream struct {
	self      string
	hasWarned bool
}

// warnOnce returns errUnknownSelf for the first skipped context that may be this boat's.
func (s *stream) warnOnce(context string) error {
	if s.self != "" || s.hasWarned || !strings.HasPrefix(context, "vessels.") {
		return nil
	}
	s.hasWarned = true
	return errUnknownSelf
}

// parse returns the readings of a line. It has none for a hello, for meta, and for other vessels, such as those of AIS.
// If only some values are incomplete, it returns the others with the error.
func (s *stream) parse(line []byte) (readings []aelos.Reading, err error) {
	var m message
	if err := json.Unmarshal(line, &m); err != nil {
		return nil, err
	}
	switch {
	case m.Updates == nil && m.Self != "":
		s.self = "vessels." + strings.TrimPrefix(m.Self, "vessels.") // older servers leave out the prefix
		return nil, nil
	case m.Updates == nil && m.Version == "":
		return nil, errors.New("a delta must have updates")
	case m.Context != "" && m.Context != "vessels.self" && m.Context != s.self:
		return nil, s.warnOnce(m.Context)
	}
	for _, u := range m.Updates {
		source := cmp.Or(u.SourceID, u.Source.id())
		for _, v := range u.Values {
			if v.Path == nil || v.Value == nil {
				err = errors.New("each of the values must have a path and a value")
				continue
			}
			readings = append(readings, aelos.Reading{Path: *v.Path, Value: v.Value, Source: source, Timestamp: u.Timestamp})
		}
	}
	return readings, err
}
