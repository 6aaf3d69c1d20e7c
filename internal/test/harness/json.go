package harness

import (
	"encoding/json"
	"reflect"
	"slices"
)

// Includes compares two JSON texts. An object may have more members than want. There, "?" stands for any text, -1 for
// any number, and null for a member that is absent.
func Includes(got, want string) bool {
	var gotValue, wantValue any
	if json.Unmarshal([]byte(got), &gotValue) != nil || json.Unmarshal([]byte(want), &wantValue) != nil {
		return false
	}
	return includes(gotValue, wantValue)
}

func includes(got, want any) bool {
	switch want := want.(type) {
	case map[string]any:
		object, ok := got.(map[string]any)
		for name, member := range want {
			ok = ok && includes(object[name], member)
		}
		return ok
	case []any:
		list, ok := got.([]any)
		return ok && slices.EqualFunc(list, want, includes)
	}
	if want == "?" || want == -1.0 {
		return reflect.TypeOf(got) == reflect.TypeOf(want)
	}
	return got == want
}
