//go:build !noaws

package doctor

import (
	"maps"
	"testing"
)

func TestVariablesOfALaterVersionAreLeftOut(t *testing.T) {
	want := map[string]string{
		"BLINDPOST_TABLE": "table",
		"BLINDPOST_BRAKE": "true",
	}
	deployed := maps.Clone(want)
	deployed["BLINDPOST_OF_THE_FUTURE"] = "true"
	deployed["BLINDPOST_LISTEN"] = ":443" // only the binary reads it so far
	if got := knownVariables(deployed); !maps.Equal(got, want) {
		t.Errorf("knownVariables = %v, want %v", got, want)
	}
}

func TestVariablesWithFormerNamesAreKept(t *testing.T) {
	deployed := map[string]string{"BLINDPOST_CALLBACK_URL": "https://api.example.org/prod"}
	want := map[string]string{"BLINDPOST_API_CALLBACK_URL": "https://api.example.org/prod"}
	if got := knownVariables(deployed); !maps.Equal(got, want) {
		t.Errorf("knownVariables = %v, want %v", got, want)
	}
	if got := chosenIn(map[string]string{"BLINDPOST_LAMBDA_PATH_PARAMETER": "route"}).pathParameter(); got != "route" {
		t.Errorf("the path parameter under its former name is read as %q, want route", got)
	}
}
