//go:build long

package upgrade

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// tree is a checkout of this project: a release, or the working tree.
type tree struct{ name, dir string }

var (
	current = tree{"current", must(filepath.Abs("../../.."))}
	// cache holds what each run makes anew. The dot hides it from tests that walk the tree.
	// What is kept has a path below it too, which keptPath translates.
	cache = filepath.Join(current.dir, "bin", ".compat")
)

// run returns the standard output of a program that has to succeed.
func (tr tree) run(program string, args ...string) (string, error) {
	cmd := exec.Command(program, args...)
	var stderr bytes.Buffer
	cmd.Dir = tr.dir
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %s %s: %w\n%s%s", tr.name, program, strings.Join(args, " "), err, out, &stderr)
	}
	return string(out), nil
}

// wantNone fails the test with each break.
func wantNone(t *testing.T, breaks []string) {
	t.Helper()
	for _, b := range breaks {
		t.Error(b)
	}
}

// wantBreaks checks the result of a deliberate incompatibility. Each string in want must occur in exactly one
// of breaks, and there must be no further breaks.
func wantBreaks(t *testing.T, breaks []string, want ...string) {
	t.Helper()
	progress.planted.Store(true)
	ok := len(breaks) == len(want)
	for _, w := range want {
		found := 0
		for _, b := range breaks {
			if strings.Contains(b, w) {
				found++
			}
		}
		ok = ok && found == 1
	}
	if !ok {
		t.Errorf("the check reports:\n%s\nwant one break for each of %q", strings.Join(breaks, "\n"), want)
	}
}

// writeTree makes a tree of files, by their paths.
func writeTree(t *testing.T, files map[string]string) tree {
	dir := t.TempDir()
	for name, content := range files {
		path := filepath.Join(dir, name)
		check(os.MkdirAll(filepath.Dir(path), 0o700))
		check(os.WriteFile(path, []byte(content), 0o600))
	}
	return tree{"planted", dir}
}

// sources are the Go files of the product below some folders, without tests, by their paths in the tree.
func (tr tree) sources(folders ...string) map[string]string {
	all := map[string]string{}
	for _, folder := range folders {
		check(fs.WalkDir(os.DirFS(tr.dir), folder, func(path string, e fs.DirEntry, err error) error {
			switch {
			case errors.Is(err, fs.ErrNotExist):
				return nil
			case err != nil:
				return err
			case e.IsDir() && slices.Contains([]string{"proof", "test", "conformance", "sim", "testdata"}, e.Name()):
				return fs.SkipDir
			case strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go"):
				all[path] = tr.read(path)
			}
			return nil
		}))
	}
	return all
}

func (tr tree) read(path string) string {
	return string(must(os.ReadFile(filepath.Join(tr.dir, path))))
}

func (tr tree) has(path string) bool {
	_, err := os.Stat(filepath.Join(tr.dir, path))
	return err == nil
}

// userPages is the text of the README, and of the manual without its pages for developers.
func (tr tree) userPages() string {
	var text strings.Builder
	for _, path := range tr.glob("README.md", "docs/faq.md", "docs/app/*.md", "docs/relay/*.md", "docs/spec/*.md", "functions/running-locally.md") {
		text.WriteString(tr.read(path) + "\n")
	}
	return text.String()
}

// codeIn returns the code blocks and code spans of Markdown, with a line break after each.
func codeIn(markdown string) string {
	code := regexp.MustCompile("(?s)```.*?```|`[^`\n]+`").FindAllString(markdown, -1)
	return strings.ReplaceAll(strings.Join(code, "\n"), "`", "")
}

// glob returns the paths in the tree that match any of the patterns.
func (tr tree) glob(patterns ...string) (paths []string) {
	for _, pattern := range patterns {
		paths = append(paths, must(fs.Glob(os.DirFS(tr.dir), pattern))...)
	}
	return paths
}

// captures are the first groups of all matches.
func captures(pattern, text string) (all []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		all = append(all, m[1])
	}
	return all
}

// atLeast guards against a check that passes because it has found nothing to compare.
func atLeast(t *testing.T, least, found int, what string) {
	t.Helper()
	if found < least {
		t.Fatalf("%d %s were found, want at least %d: the check cannot read this release", found, what, least)
	}
}
