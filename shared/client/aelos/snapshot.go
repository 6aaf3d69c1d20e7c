package aelos

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"
	"unicode/utf8"

	"blindpost/internal/util/rawjson"
)

// Reading is the value of one Signal K path in a snapshot (section 7).
type Reading struct {
	// Path names the value, such as "environment.depth.belowTransducer". Under the empty path, the value is an
	// object with properties of the vessel itself, such as its name.
	Path string
	// Value is any JSON, including null. It passes unchanged.
	Value json.RawMessage
	// Source is Signal K's $source, and Timestamp is the time by that source's own clock. Each is "" if it is missing.
	Source, Timestamp string
}

// EncodeSnapshot returns the plaintext of a snapshot, for [Boat.Publish]. ts is the boat's clock. It does not limit the
// size, whereas a [Sampler] does.
func EncodeSnapshot(ts time.Time, readings []Reading) ([]byte, error) {
	w := newSnapshotWriter(ts)
	for i, r := range readings {
		if err := r.check(); err != nil {
			return nil, fmt.Errorf("failed to encode reading %d: %w", i, err)
		}
		w.add(r, math.MaxInt)
	}
	return w.finish(), nil
}

// check returns an error for a reading that would make a viewer refuse the whole snapshot.
func (r Reading) check() error {
	if !json.Valid(r.Value) || !utf8.Valid(r.Value) {
		return errors.New("the value must be JSON in UTF-8")
	}
	// Go reads JSON only up to a certain depth, and a snapshot puts five levels around the value.
	if !json.Valid([]byte("[[[[[" + string(r.Value) + "]]]]]")) {
		return errors.New("the value is nested too deeply")
	}
	return nil
}

// snapshotWriter builds a snapshot from checked readings. It writes the JSON itself, because encoding/json would
// reformat the values, and could not tell the size after each reading.
type snapshotWriter struct {
	text []byte
	// last is the reading that was added last. Its update is still open.
	last *Reading
}

const (
	endOfUpdate   = "]}"
	endOfSnapshot = "]}"
)

func newSnapshotWriter(ts time.Time) *snapshotWriter {
	return &snapshotWriter{text: fmt.Appendf(nil, `{"ts":%d,"updates":[`, ts.UnixMilli())}
}

// add appends a reading, unless the finished snapshot would then have more than limit bytes. Consecutive readings
// share an update if they have the same source and timestamp.
func (w *snapshotWriter) add(r Reading, limit int) (added bool) {
	text := w.text
	switch {
	case w.last == nil:
		text = beginUpdate(text, r)
	case w.last.Source == r.Source && w.last.Timestamp == r.Timestamp:
		text = append(text, ',')
	default:
		text = beginUpdate(append(text, endOfUpdate+","...), r)
	}
	text = fmt.Appendf(text, `{"path":%s,"value":%s}`, quote(r.Path), r.Value)
	if len(text)+len(endOfUpdate+endOfSnapshot) > limit {
		return false
	}
	w.text = text
	w.last = &r
	return true
}

func (w *snapshotWriter) finish() []byte {
	if w.last == nil {
		return append(w.text, endOfSnapshot...)
	}
	return append(w.text, endOfUpdate+endOfSnapshot...)
}

func beginUpdate(text []byte, r Reading) []byte {
	text = append(text, '{')
	if r.Source != "" {
		text = fmt.Appendf(text, `"$source":%s,`, quote(r.Source))
	}
	if r.Timestamp != "" {
		text = fmt.Appendf(text, `"timestamp":%s,`, quote(r.Timestamp))
	}
	return append(text, `"values":[`...)
}

func quote(s string) []byte {
	quoted, _ := json.Marshal(s) // it cannot fail for a string
	return quoted
}

// DecodeSnapshot reads the plaintext of a [Received] event of the type [Snapshot]. ts is the boat's clock at the end
// of the window, and must not be compared with a reading's timestamp. A snapshot without readings means that the boat
// is there and quiet. Unknown members are ignored.
func DecodeSnapshot(plaintext []byte) (ts time.Time, readings []Reading, err error) {
	ts, readings, err = readSnapshot(plaintext)
	if err != nil {
		return time.Time{}, nil, fmt.Errorf("failed to decode a snapshot: %w", err)
	}
	return ts, readings, nil
}

// maxTS is the latest time of JavaScript's Date, in milliseconds.
const maxTS = 8.64e15

func readSnapshot(plaintext []byte) (time.Time, []Reading, error) {
	if !json.Valid(plaintext) || !utf8.Valid(plaintext) {
		return time.Time{}, nil, errors.New("it must be JSON in UTF-8")
	}
	snapshot := string(plaintext)
	if !isObject(snapshot) {
		return time.Time{}, nil, errors.New("it must be an object")
	}
	ts, err := strconv.ParseFloat(member(snapshot, "ts"), 64)
	if err != nil || math.Abs(ts) > maxTS {
		return time.Time{}, nil, errors.New("ts must be a time in milliseconds")
	}
	updates := member(snapshot, "updates")
	if !isArray(updates) {
		return time.Time{}, nil, errors.New("updates must be an array")
	}
	var all []Reading
	for update := range rawjson.Elements(updates) {
		readings, err := readUpdate(update)
		if err != nil {
			return time.Time{}, nil, err
		}
		all = append(all, readings...)
	}
	return time.UnixMilli(int64(ts)), all, nil
}

func readUpdate(update string) ([]Reading, error) {
	if !isObject(update) {
		return nil, errors.New("each update must be an object")
	}
	source, err := optionalString(update, "$source")
	if err != nil {
		return nil, err
	}
	timestamp, err := optionalString(update, "timestamp")
	if err != nil {
		return nil, err
	}
	values := member(update, "values")
	if values != "" && !isArray(values) { // Signal K allows an update that has only meta
		return nil, errors.New("values must be an array")
	}
	var readings []Reading
	for entry := range rawjson.Elements(values) {
		path := member(entry, "path")
		if !isString(path) {
			return nil, errors.New("each of the values must have a path that is a string")
		}
		value := member(entry, "value")
		if value == "" {
			return nil, errors.New("each path must have a value")
		}
		readings = append(readings, Reading{Path: rawjson.Text(path), Value: []byte(value), Source: source, Timestamp: timestamp})
	}
	return readings, nil
}

// optionalString returns a member that is a string, or "" if it is missing or null.
func optionalString(object, name string) (string, error) {
	value := member(object, name)
	if value != "" && value != "null" && !isString(value) {
		return "", fmt.Errorf("%s must be a string", name)
	}
	return rawjson.Text(value), nil
}

// member returns the JSON of an object's member, or "" if there is none. The name must match exactly, whereas
// encoding/json would take an unknown member "Value" for "value".
func member(object, name string) (value string) {
	for n, v := range rawjson.Members(object) {
		if n == name {
			value = v // the last one counts, as in JavaScript
		}
	}
	return value
}

func isObject(value string) bool { return firstByte(value) == '{' }
func isArray(value string) bool  { return firstByte(value) == '[' }
func isString(value string) bool { return firstByte(value) == '"' }

// firstByte returns the first byte of a JSON value, or 0 for "".
func firstByte(value string) byte {
	for token := range rawjson.Tokens(value) {
		return token[0]
	}
	return 0
}
