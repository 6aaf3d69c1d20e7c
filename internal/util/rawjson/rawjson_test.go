package rawjson

import (
	"bytes"
	"encoding/json"
	"errors"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
	"weak"

	"pgregory.net/rapid"

	"blindpost/internal/test/util/alloctest"
)

func drawValue(t *rapid.T, depth int) any {
	text := rapid.StringOf(rapid.RuneFrom([]rune("a é\"\\\n<[]{},:")))
	kind := rapid.IntRange(0, 3).Draw(t, "kind")
	switch {
	case kind == 0:
		return text.Draw(t, "string")
	case kind == 1 || depth == 0:
		return rapid.SampledFrom([]any{nil, true, -1.5e-30}).Draw(t, "literal")
	}
	array := []any{}
	object := map[string]any{}
	for range rapid.IntRange(0, 3).Draw(t, "length") {
		child := drawValue(t, depth-1)
		array = append(array, child)
		object[text.Draw(t, "name")] = child
	}
	if kind == 2 {
		return array
	}
	return object
}

// rebuild decodes a value with this package, and counts as Count does.
func rebuild(doc string, count *int) (value any) {
	*count++
	switch doc[0] {
	case '"':
		return Text(doc)
	case '[':
		array := []any{}
		for element := range Elements(doc) {
			array = append(array, rebuild(element, count))
		}
		return array
	case '{':
		object := map[string]any{}
		for name, member := range Members(doc) {
			*count++
			object[name] = rebuild(member, count)
		}
		return object
	}
	_ = json.Unmarshal([]byte(doc), &value)
	return value
}

func TestItReadsWhatPackageJSONWrites(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := drawValue(t, 4)
		compact, _ := json.Marshal(want)
		indented, _ := json.MarshalIndent(want, "\r", "\t ")
		for _, doc := range []string{string(compact), string(indented)} {
			count := 0
			if got := rebuild(doc, &count); !reflect.DeepEqual(got, want) || Count(doc) != count {
				t.Fatalf("%s is read as %v, with %d values, want %v with %d", doc, got, Count(doc), want, count)
			}
			if got := strings.Join(slices.Collect(Tokens(" "+doc+"\n")), ""); got != string(compact) {
				t.Fatalf("the tokens of %s are %s, want %s", doc, got, compact)
			}
		}
	})
}

// Stored files and frames have the bytes of an Encoder, whose omitempty and nil slices differ from those of json/v2.
func TestMarshalWritesWhatAnEncoderDoes(t *testing.T) {
	type record struct {
		Text   string            `json:"text"`
		Number int               `json:"number,omitempty"`
		Flag   bool              `json:"flag,omitempty"`
		Empty  *struct{}         `json:"empty,omitempty"`
		Bytes  []byte            `json:"bytes"`
		Array  [2]byte           `json:"array"`
		Map    map[string]string `json:"map"`
		Wait   time.Duration     `json:"wait"`
	}
	rapid.Check(t, func(t *rapid.T) {
		values := []any{
			rapid.Make[record]().Draw(t, "record"), record{}, drawValue(t, 3),
			"<&>\u2028\xff", json.RawMessage("{\"a\": \"<\u2028\\u003c\", \"a\": 1.0}"),
		}
		var want bytes.Buffer
		encoder := json.NewEncoder(&want)
		encoder.SetEscapeHTML(false)
		if err := encoder.Encode(values); err != nil {
			t.Fatal(err)
		}
		if got, err := Marshal(values); err != nil || string(got)+"\n" != want.String() {
			t.Fatalf("Marshal = %s, %v, want %s", got, err, &want)
		}
	})
}

func ignore(string, []byte) error { return nil }

func TestSplitNamesTheNestingLimit(t *testing.T) {
	nested := func(open, inner, end string, levels int) string {
		return `{"a/b":` + strings.Repeat(open, levels-1) + inner + strings.Repeat(end, levels-1) + `}`
	}
	for name, c := range map[string]struct {
		doc  string
		want error
	}{
		"arrays at the limit":        {nested("[", "0", "]", maxDepth), nil},
		"objects at the limit":       {nested(`{"":`, "0", "}", maxDepth), nil},
		"one array more":             {nested("[", "0", "]", maxDepth+1), ErrTooDeep},
		"one object more":            {nested(`{"":`, "0", "}", maxDepth+1), ErrTooDeep},
		"as deep as a frame can be":  {nested("[", "", "]", 130_000), ErrTooDeep},
		"a typo below the limit":     {nested("[", "x", "]", maxDepth-1), ErrNoObject},
		"a typo after a long name":   {`{"` + strings.Repeat("/", 2*maxDepth) + `":x}`, ErrNoObject},
		"a text that ends too early": {`{"a":[`, ErrNoObject},
		"a text that goes on":        {`{} {}`, ErrNoObject},
		"an array":                   {`[]`, ErrNoObject},
		"half a pair, a name twice":  {`{"a":"\ud83d","a":1}`, nil},
	} {
		if err := Split([]byte(c.doc), ignore); !errors.Is(err, c.want) {
			t.Errorf("Split of %s = %v, want %v", name, err, c.want)
		}
	}
}

func TestTextMarksWhatIsNoCharacter(t *testing.T) {
	for value, want := range map[string]string{
		`"a\ud83d\u0062c"`: "a\ufffdbc", "\"a\\n\xffb\"": "a\n\ufffdb", `"\ud83d\ude00"`: "😀",
	} {
		if got := Text(value); got != want {
			t.Errorf("Text(%q) = %q, want %q", value, got, want)
		}
	}
}

func TestDescendingCopiesNothing(t *testing.T) {
	const levels = 40
	doc := strings.Repeat(`{"a":[`, levels) + `"` + strings.Repeat("a", 100_000) + `"` + strings.Repeat("]}", levels)
	alloctest.AtMost(t, len(doc), func() {
		count := 0
		rebuild(doc, &count)
		if count != 3*levels+1 {
			t.Errorf("found %d values, want %d", count, 3*levels+1)
		}
	})
}

func TestThePoolKeepsNoDocument(t *testing.T) {
	doc := []byte(`{"a":"` + strings.Repeat("a", 1<<20) + `"}`)
	kept := weak.Make(&doc[0])
	if err := Split(doc, ignore); err != nil {
		t.Fatal(err)
	}
	runtime.GC() // a pool keeps its items through one collection
	if kept.Value() != nil {
		t.Error("the document is still in memory after Split")
	}
}
