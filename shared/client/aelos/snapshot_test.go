package aelos

import (
	"reflect"
	"strings"
	"testing"
	"time"
)

const depthPath = "environment.depth.belowTransducer"

var windowEnd = time.UnixMilli(1786000000000)

func decoded(t *testing.T, snapshot []byte) []Reading {
	t.Helper()
	ts, readings, err := DecodeSnapshot(snapshot)
	if err != nil || !ts.Equal(windowEnd) {
		t.Fatalf("DecodeSnapshot(%.200s) = %v, %v, want the time %v", snapshot, ts, err, windowEnd)
	}
	return readings
}

func TestSnapshotOnTheWire(t *testing.T) {
	for _, c := range []struct {
		readings []Reading
		want     string
	}{
		{nil, `{"ts":1786000000000,"updates":[]}`},
		{
			[]Reading{{depthPath, []byte("4.2"), "sounder.SD", "2026-08-10T12:00:00.000Z"}},
			`{"ts":1786000000000,"updates":[{"$source":"sounder.SD","timestamp":"2026-08-10T12:00:00.000Z",` +
				`"values":[{"path":"environment.depth.belowTransducer","value":4.2}]}]}`,
		},
		{
			[]Reading{{"a", []byte("1"), "s", ""}, {"b", []byte("2"), "s", ""}, {"c", []byte("3"), "s", "T"}, {"d", []byte("4"), "", "T"}, {"e", []byte("5"), "", ""}},
			`{"ts":1786000000000,"updates":[{"$source":"s","values":[{"path":"a","value":1},{"path":"b","value":2}]},` +
				`{"$source":"s","timestamp":"T","values":[{"path":"c","value":3}]},{"timestamp":"T","values":[{"path":"d","value":4}]},` +
				`{"values":[{"path":"e","value":5}]}]}`,
		},
	} {
		got, err := EncodeSnapshot(windowEnd, c.readings)
		if err != nil || string(got) != c.want {
			t.Errorf("EncodeSnapshot(%q) = %s, %v, want %s", c.readings, got, err, c.want)
		}
		if got := decoded(t, []byte(c.want)); !reflect.DeepEqual(got, c.readings) {
			t.Errorf("DecodeSnapshot(%s) = %q, want %q", c.want, got, c.readings)
		}
	}
}

func nested(depth int) string { return strings.Repeat("[", depth) + strings.Repeat("]", depth) }

func TestValuesPassUnchanged(t *testing.T) {
	for _, value := range []string{
		`null`, `false`, `""`, `4.20`, `-0`, `1e999`, `18446744073709551617`, `[]`, `"<Möwe> & \u00e9 \"%s\" ]}"`,
		`{"longitude": 10.25, "latitude": 54.5}`, nested(9995),
	} {
		want := []Reading{{Path: "a \"path\"\n", Value: []byte(value), Source: `back\slash`}}
		snapshot, err := EncodeSnapshot(windowEnd, want)
		if err != nil {
			t.Fatalf("EncodeSnapshot(%.40s) = %v", value, err)
		}
		if got := decoded(t, snapshot); !reflect.DeepEqual(got, want) {
			t.Errorf("%.80q came back as %.80q", want, got)
		}
	}
}

func TestInvalidValuesAreRefused(t *testing.T) {
	for _, value := range []string{"", "NaN", "1 2", `1},{"path":"b","value":2`, "1],[2", "\"\xff\"", nested(9996)} {
		r := Reading{Path: "a", Value: []byte(value)}
		if _, err := EncodeSnapshot(windowEnd, []Reading{r}); err == nil {
			t.Errorf("EncodeSnapshot(%.40q) succeeded, want an error", value)
		}
		var s Sampler
		if err := s.Add(r); err == nil || s.Len() != 0 {
			t.Errorf("Add(%.40q) = %v and keeps %d paths, want an error and none", value, err, s.Len())
		}
	}
}

func TestDecodingIgnoresUnknownMembers(t *testing.T) {
	const snapshot = ` {
		"context": "vessels.self", "ts": 1.786e12, "TS": "x", "Updates": 1,
		"updates": [
			{"meta": [{"path": "a", "value": {"units": "m"}}]},
			{"source": {"label": "x"}, "$source": null, "timestamp": null, "values": [{"value": 1, "Value": 2, "p\u0061th": "a", "PATH": 3}]}
		]
	}`
	want := []Reading{{Path: "a", Value: []byte("1")}}
	if got := decoded(t, []byte(snapshot)); !reflect.DeepEqual(got, want) {
		t.Errorf("DecodeSnapshot = %q, want %q", got, want)
	}
}

func TestWhatIsNoSnapshot(t *testing.T) {
	update := func(text string) string { return `{"ts":1,"updates":[` + text + `]}` }
	for plaintext, cause := range map[string]string{
		``:                                        "must be JSON",
		`private words`:                           "must be JSON",
		`{"ts":1,"updates":[]}{}`:                 "must be JSON",
		update("{\"x\":\"\xff\"}"):                "UTF-8",
		`null`:                                    "must be an object",
		`["private"]`:                             "must be an object",
		`{"updates":[]}`:                          "ts must",
		`{"ts":"1","updates":[]}`:                 "ts must",
		`{"ts":null,"updates":[]}`:                "ts must",
		`{"ts":1e30,"updates":[]}`:                "ts must",
		`{"ts":1}`:                                "updates must",
		`{"ts":1,"updates":null}`:                 "updates must",
		update(`"private"`):                       "each update must",
		update(`{"$source":{},"values":[]}`):      "$source must",
		update(`{"timestamp":1,"values":[]}`):     "timestamp must",
		update(`{"values":"private"}`):            "values must be an array",
		update(`{"values":[null]}`):               "must have a path",
		update(`{"values":[{"value":1}]}`):        "must have a path",
		update(`{"values":[{"path":1}]}`):         "must have a path",
		update(`{"values":[{"path":"private"}]}`): "must have a value",
	} {
		_, readings, err := DecodeSnapshot([]byte(plaintext))
		if err == nil || readings != nil || !strings.Contains(err.Error(), cause) || strings.Contains(err.Error(), "private") {
			t.Errorf("DecodeSnapshot(%q) = %q, %v, want an error with %q and nothing of the payload", plaintext, readings, err, cause)
		}
	}
}
