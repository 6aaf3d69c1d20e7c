package hostile

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The tests that testdata/claims.md names for the claims of docs/relay/security.md exist.
func TestPageNamesTests(t *testing.T) {
	root := filepath.Join("..", "..", "..", "..")
	page, err := os.ReadFile("testdata/claims.md")
	if err != nil {
		t.Fatal(err)
	}
	var tests strings.Builder
	err = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		// bin/ changes during a build, and holds the tests of earlier releases.
		if err == nil && d.IsDir() && slices.Contains([]string{"bin", ".git", ".tools"}, d.Name()) {
			return fs.SkipDir
		}
		if err != nil || d.IsDir() || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		b, err := os.ReadFile(path)
		tests.Write(b)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	names := regexp.MustCompile("`(Test\\w+)`").FindAllStringSubmatch(string(page), -1)
	if len(names) < 20 {
		t.Errorf("the page names %d tests, want at least 20", len(names))
	}
	for _, n := range names {
		if !strings.Contains(tests.String(), "func "+n[1]+"(t *testing.T)") {
			t.Errorf("testdata/claims.md names %s, which does not exist", n[1])
		}
	}
}
