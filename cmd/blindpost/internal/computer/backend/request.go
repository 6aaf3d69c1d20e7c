package backend

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"slices"
	"unicode/utf8"

	"blindpost/internal/util/rawjson"
)

const version = "2.0"

// maxLine has room for the largest payload, even if the program writes each of its bytes as an escape.
const maxLine = 32 << 20

// readLines yields the lines that are not blank. A line of more than limit bytes ends it with an error. That line's id
// is unknown, so its caller would wait for ever if the child went on.
func readLines(input io.Reader, limit int) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		r := bufio.NewReaderSize(input, 64<<10)
		for {
			line, err := readLine(r, limit)
			if err != nil && !errors.Is(err, io.EOF) {
				yield(nil, err)
				return
			}
			line = bytes.Trim(bytes.TrimPrefix(line, []byte("\uFEFF")), " \t\r")
			if len(line) > 0 && !yield(line, nil) {
				return
			}
			if err != nil {
				return
			}
		}
	}
}

// readLine returns the last line together with io.EOF.
func readLine(r *bufio.Reader, limit int) (line []byte, _ error) {
	for {
		part, err := r.ReadSlice('\n')
		line = append(line, bytes.TrimSuffix(part, []byte("\n"))...)
		switch {
		case len(line) > limit:
			return nil, fmt.Errorf("a line of the input must have at most %d MiB", limit>>20)
		case err == nil, errors.Is(err, io.EOF):
			return line, err
		case !errors.Is(err, bufio.ErrBufferFull):
			return nil, fmt.Errorf("failed to read the input: %w", err)
		}
	}
}

type request struct {
	// id is a JSON string or number, as the program has written it. It is nil if the line has none.
	id     json.RawMessage
	method string
	params json.RawMessage
}

// parseRequest returns the id with an error too, if it comes before the fault, so that the right caller gets the error.
func parseRequest(line []byte) (r request, _ error) {
	members, err := membersOf(line)
	if id := members["id"]; isID(id) {
		r.id = id
	}
	var given string
	switch {
	case !utf8.Valid(line) || bytes.IndexByte(line, 0) >= 0:
		return r, invalid(codeParse, "the line must be UTF-8")
	case !json.Valid(line):
		return r, invalid(codeParse, "the line must be one JSON value"+syntaxPosition(line))
	case errors.Is(err, rawjson.ErrNoObject):
		return r, invalid(codeRequest, "a request must be one JSON object, and not a batch")
	case err != nil:
		return r, invalid(codeRequest, err.Error())
	case r.id == nil:
		return r, invalid(codeRequest, "id must be a string or a number")
	case json.Unmarshal(members["jsonrpc"], &given) != nil || given != version:
		return r, invalid(codeRequest, `jsonrpc must be "2.0"`)
	case json.Unmarshal(members["method"], &r.method) != nil || r.method == "":
		return r, invalid(codeRequest, "method must be a method's name")
	}
	r.params = members["params"]
	return r, nil
}

func isID(value json.RawMessage) bool {
	return len(value) > 0 && bytes.IndexByte([]byte(`"-0123456789`), value[0]) >= 0 && utf8.Valid(value)
}

// syntaxPosition leaves out the text of the decoder's error, which quotes the line.
func syntaxPosition(line []byte) string {
	syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(line, new(json.RawMessage)))
	if !ok {
		return ""
	}
	return fmt.Sprintf(", but is malformed near byte %d", syntax.Offset)
}

// membersOf splits an object. With an error it returns the members before the fault. Unlike decoding into a struct, it
// keeps the case of names, and refuses a repeated one.
func membersOf(object []byte) (map[string]json.RawMessage, error) {
	members := map[string]json.RawMessage{}
	err := rawjson.Split(object, func(name string, value []byte) error {
		if members[name] != nil {
			return fmt.Errorf("%.40q must be given only once", name)
		}
		members[name] = bytes.Clone(value)
		return nil
	})
	return members, err
}

// params are the parameters of a call. A method reads each one that it knows, and then calls check.
type params struct {
	unread map[string]json.RawMessage
	err    error // the first
}

func parseParams(raw json.RawMessage) (*params, error) {
	// JSON-RPC libraries write "no parameters" in all of these ways.
	if raw == nil || string(raw) == "null" || string(raw) == "[]" {
		return &params{}, nil
	}
	members, err := membersOf(raw)
	switch {
	case errors.Is(err, rawjson.ErrNoObject):
		return nil, invalid(codeParams, "params must be an object, with the parameters by name")
	case err != nil:
		return nil, invalid(codeParams, err.Error())
	}
	return &params{unread: members}, nil
}

// optional decodes a parameter into value, and reports whether it was given. want describes a valid one.
func (p *params) optional(name string, value any, want string) bool {
	raw := p.unread[name]
	delete(p.unread, name)
	if raw == nil || string(raw) == "null" {
		return false
	}
	p.require(json.Unmarshal(raw, value) == nil, name, want)
	return true
}

func (p *params) required(name string, value any, want string) {
	p.require(p.optional(name, value, want), name, want)
}

func (p *params) require(isValid bool, name, want string) {
	if !isValid && p.err == nil {
		p.err = invalid(codeParams, name+" must be "+want)
	}
}

// check returns the first fault. An unknown parameter comes first, because it may be the misspelling of a missing one.
func (p *params) check() error {
	if unknown := slices.Sorted(maps.Keys(p.unread)); len(unknown) > 0 {
		return invalid(codeParams, fmt.Sprintf("unknown parameter %.40q", unknown[0]))
	}
	return p.err
}
