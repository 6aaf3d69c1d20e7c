package rawjson

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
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
