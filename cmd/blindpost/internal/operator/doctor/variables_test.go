//go:build !noaws

package doctor

import (
	"maps"
	"testing"
)

func TestVariablesOfALaterVersionAreLeftOut(t *testing.T) {
	want := map[string]string{
		"BLINDPOST_TABLE":        "table",
		"BLINDPOST_BRAKE":        "true",
		"BLINDPOST_CALLBACK_URL": "https://api.example.org/prod", // a former name
	}
	deployed := maps.Clone(want)
	deployed["BLINDPOST_OF_THE_FUTURE"] = "true"
	deployed["BLINDPOST_LISTEN"] = ":443" // only the binary reads it so far
	if got := knownVariables(deployed); !maps.Equal(got, want) {
		t.Errorf("knownVariables = %v, want %v", got, want)
	}
}
