package main

import (
	"io/fs"
	"regexp"
	"strings"
	"testing"
)

// readmeExamples are the sources of the README's blocks of Go, in their order. `make test` compiles the client, and
// `make test-infra` the construct.
var readmeExamples = []string{"infra/relaystack/example_test.go", "shared/client/skald/inbox_example_test.go"}

func TestTheGoInTheREADMEIsPartOfAnExample(t *testing.T) {
	readme, err := fs.ReadFile(repository, home)
	if err != nil {
		t.Fatal(err)
	}
	blocks := regexp.MustCompile("(?ms)^```go\n(.*?)^```").FindAllStringSubmatch(string(readme), -1)
	if len(blocks) != len(readmeExamples) {
		t.Fatalf("%s has %d blocks of Go, want one for each of %q", home, len(blocks), readmeExamples)
	}
	for i, name := range readmeExamples {
		source, err := fs.ReadFile(repository, name)
		if err != nil {
			t.Fatal(err)
		}
		unindented := strings.ReplaceAll(string(source), "\n\t", "\n")
		if block := blocks[i][1]; !strings.Contains(unindented, "\n"+block) {
			t.Errorf("%s has these lines, want them in a function of %s too:\n%s", home, name, block)
		}
	}
}
