package rig

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

// The table in mutations.md must list exactly the mutations (deliberate bugs) that the simulators define.
func TestMutationsAreListed(t *testing.T) {
	doc, err := os.ReadFile("mutations.md")
	if err != nil {
		t.Fatal(err)
	}
	row := regexp.MustCompile("(?m)^\\| (\\w+ `[a-z-]+`) \\| \\d[^|]* \\| (?:[\\d,]+|invisible) \\|$")
	rows := map[string]bool{}
	for _, found := range row.FindAllStringSubmatch(string(doc), -1) {
		rows[strings.ToLower(found[1])] = true
	}
	for protocol, all := range mutations {
		for _, m := range all {
			name := fmt.Sprintf("%s `%s`", protocol, m.Name)
			if !rows[name] {
				t.Errorf("%s has no row in mutations.md", name)
			}
			delete(rows, name)
		}
	}
	for name := range rows {
		t.Errorf("%s has a row in mutations.md, but no such mutation exists", name)
	}
}
