package config

import (
	"fmt"
	"strings"
	"testing"

	"blindpost/internal/util/textfile/textfiletest"
	"blindpost/shared/settings"
)

func TestSettingsFileInEveryForm(t *testing.T) {
	want, err := parse(t, everything)
	if err != nil {
		t.Fatal(err)
	}
	for form, data := range textfiletest.Forms(everything) {
		if got, err := parse(t, string(data)); err != nil || len(got.Differences(want)) > 1 { // the name of the file differs
			t.Errorf("%s: %v differ, %v", form, got.Differences(want), err)
		}
	}
}

func TestFilesAsPeopleWriteThem(t *testing.T) {
	t.Setenv("HOME", "/home/ana")
	for file, clean := range map[string]string{
		"admitted:\n#  - aelos/harbour\n":             "# nothing",
		"admitted:\n  - aelos/a\n  -\n  # - aelos/b":  "admitted: aelos/a",
		"admitted:\n  - aelos/a\n    - aelos/b":       "admitted: [aelos/a, aelos/b]",
		"admitted: |\n  aelos/The fleet\n  aelos/b\n": "admitted: [aelos/The fleet, aelos/b]",
		"quota:\n  members=2\n  crew:members=7":       "quota: members=2,crew:members=7",
		"data-dir: ~/bp":                              "data-dir: /home/ana/bp",
	} {
		got, err := parse(t, file)
		want, _ := parse(t, clean)
		if err != nil || len(got.Differences(want)) > 1 { // the name of the file differs
			t.Errorf("%q: %v differ, %v", file, got.Differences(want), err)
		}
	}
}

func TestMistakesInAFileAreNamed(t *testing.T) {
	for file, want := range map[string]string{
		"origins:\n\t- https://a.example":                  ":2: settings file is not valid YAML: this line is indented with a tab",
		"trail: 5\n\n# comment\n try: true":                ":4: settings file is not valid YAML: wrong indentation",
		" trail: 5\ntry: true":                             ":1: settings file is not valid YAML: wrong indentation",
		"trail: 5\ntry:true\napp: false":                   `:2: settings file is not valid YAML: write this line as "name: value"`,
		"```yaml\ntrail: 5\n```":                           ":1: settings file is not valid YAML: remove this Markdown code fence",
		"trail=5":                                          `:1: a settings file must consist of lines "name: value"`,
		"listen: [::1]:8443":                               ":1: settings file is not valid YAML: put this value in quotes",
		`data-dir: "C:\Users\ana"`:                         "use single quotes",
		"trail: 5\npush-title: Gr\xfc\xdfe":                "line 2 is binary or in another encoding",
		"data-dir: ~":                                      "the home folder is ~/",
		"data-dir: $HOME/bp":                               `:1: data-dir "$HOME/bp": variables and ~user are not expanded`,
		"admitted:\n  - aelos/a\n  - skald/1\n  - aelos/b": `:3: admitted "skald/1": it must be ids`,
		"quota:\n  - crew: members=7":                      "the entry on line 2 is not a plain value",
	} {
		if _, err := parse(t, file); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", file, err, want)
		}
	}
}

func TestLaterAdmissionFlagWins(t *testing.T) {
	v, err := parse(t, "", "--admission=open", "--admission=aelos=list", "--admission=ask")
	if got := fmt.Sprint(settings.Admission.Of(v)); err != nil || got != "[aelos=list ask]" {
		t.Errorf("admission is %s (error %v), want [aelos=list ask]", got, err)
	}
}

func TestLongAdmissionList(t *testing.T) {
	const n = 100_000
	var file strings.Builder
	file.WriteString("admitted:\n")
	for i := range n {
		fmt.Fprintf(&file, "  - skald/%064x\n", i)
	}
	v, err := parse(t, file.String())
	if err != nil || len(settings.Admitted.Of(v)) != n {
		t.Errorf("parsing a long list gave the error %.300v, want no error and %d admitted ids", err, n)
	}
}
