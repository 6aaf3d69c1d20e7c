package inprocess

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"blindpost/shared/table"
)

// The scenarios of packages wiring and costrun, and the commands' scripts, fail if they write an item of UnknownKind.
func TestREADMEListsEveryKindOfItem(t *testing.T) {
	readme, err := os.ReadFile("../../../../functions/README.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(readme), "| Item |")
	got := regexp.MustCompile("(?m)^\\| [^|]+ \\| `[^`]+` \\| `[^`]+`").FindAllString(section, -1)
	var want []string
	for _, kind := range itemKinds {
		want = append(want, fmt.Sprintf("| %s | `%s` | `%s`", kind.name, kind.partition, kind.sort))
	}
	if !slices.Equal(got, want) {
		t.Errorf("functions/README.md lists\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestKindOf(t *testing.T) {
	for key, want := range map[table.Key]string{
		{Partition: "g/skald/1", Sort: "m/2"}:     "member",
		{Partition: "g/skald/1", Sort: "x/root"}:  "namespace",
		{Partition: "g/skald/1", Sort: "x/roots"}: UnknownKind,
		{Partition: "new/1", Sort: "c"}:           UnknownKind,
	} {
		if got := KindOf(key); got != want {
			t.Errorf("KindOf(%v) = %q, want %q", key, got, want)
		}
	}
}
