package shape

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// repeats.md says what happens when a peer repeats a command. It must have a row for every command
// of each protocol, and name only scenarios that exist.
func TestRepeatsAreListed(t *testing.T) {
	read := func(pattern string) string {
		files, err := filepath.Glob(filepath.Join(root, pattern))
		if err != nil || len(files) == 0 {
			t.Fatalf("there is no %s: %v", pattern, err)
		}
		var all strings.Builder
		for _, name := range files {
			text, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			all.Write(text)
		}
		return all.String()
	}
	find := func(text, pattern string) (all []string) {
		for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
			all = append(all, m[1])
		}
		return all
	}
	section := read("internal/test/shape/repeats.md")
	for dialect, known := range map[string][]string{
		// The frames that the protocol handles. Message is dispatched separately.
		"Skald": append(find(read("shared/dialect/skald/frame.go"), `case \*skaldpb\.RelayFrame_(\w+):`), "Message"),
		// The types that a role may send, and the endpoints.
		"Agentknock": slices.Concat(
			typesOf(find(read("shared/dialect/agentknock/frame.go"), `(type\w+): +\{`), read("shared/dialect/agentknock/frame.go")),
			find(read("shared/dialect/agentknock/http.go"), `"([a-z/]+)": +\{.*handle:`)),
		"Aelos": slices.Concat(
			[]string{"hello", "hs1", "hs2", "ping", "pong"},
			find(read("shared/dialect/aelos/payload.go"), `type\w+ += (0x0\d)`)),
	} {
		var rows []string
		for line := range strings.SplitSeq(section, "\n") {
			if strings.HasPrefix(line, "| "+dialect+":") {
				rows = append(rows, line)
			}
		}
		if len(known) < 5 {
			t.Errorf("%s: only these commands are found in its code: %v", dialect, known)
		}
		for _, command := range known {
			if !slices.ContainsFunc(rows, func(row string) bool { return strings.Contains(row, "`"+command+"`") }) {
				t.Errorf("%s: no row says what happens when %s is sent again", dialect, command)
			}
		}
		scenarios := find(read("internal/test/"+strings.ToLower(dialect)+"/conformance/*.go"), `Name: +"(\w+)"`)
		for _, row := range rows {
			cells := strings.Split(row, "|")
			named := find(cells[len(cells)-2], "`(\\w+)`")
			if len(named) == 0 {
				t.Errorf("no scenario sends it again: %s", row)
			}
			for _, name := range named {
				if !slices.Contains(scenarios, name) {
					t.Errorf("there is no scenario %s in the suite of %s", name, dialect)
				}
			}
		}
	}
}

// typesOf returns the string values of the named constants in code.
func typesOf(names []string, code string) (all []string) {
	for _, name := range names {
		if m := regexp.MustCompile(name + ` += "(\w+)"`).FindStringSubmatch(code); m != nil {
			all = append(all, m[1])
		}
	}
	return all
}
