package gobuild

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"blindpost/internal/test/util/shortform"
)

// sample is a module with a test that builds a program, but imports none of its source.
var sample = map[string]string{
	"go.mod":           "module sample\n\ngo 1.27\n",
	"program/main.go":  `package main; import _ "sample/page"; func main() {}`,
	"page/page.go":     "package page\nimport \"embed\"\n//go:embed files\nvar Files embed.FS",
	"page/files/a/b/c": "embedded",
	"unrelated/u.go":   "package unrelated",
	"check/check_test.go": `package check; import ("testing"; "sample/gobuild")
		func Test(t *testing.T) { gobuild.Program(t, t.TempDir()+"/program", "sample/program") }`,
}

func TestCachedResultEndsWithTheProgramsSource(t *testing.T) {
	shortform.Skip(t)
	module := t.TempDir()
	write := func(name, text string) {
		path := filepath.Join(module, name)
		// Go caches no result that depends on a file of the last two seconds.
		past := time.Now().Add(-time.Hour)
		err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600), os.Chtimes(path, past, past))
		if err != nil {
			t.Fatal(err)
		}
	}
	wantCached := func(change string, want bool) {
		cmd := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "./check")
		cmd.Dir = module
		out, err := cmd.CombinedOutput()
		if err != nil || strings.Contains(string(out), "(cached)") != want {
			t.Fatalf("go test after %s = %s (%v), want a success with cached = %v", change, out, err, want)
		}
	}
	source, err := os.ReadFile("gobuild.go")
	if err != nil {
		t.Fatal(err)
	}
	write("gobuild/gobuild.go", string(source))
	for name, text := range sample {
		write(name, text)
	}
	wantCached("nothing", false)

	for _, name := range []string{"program/main.go", "page/page.go", "page/files/a/b/c", "page/files/a/new", "go.mod"} {
		write(name, sample[name]+"\n")
		wantCached("a change of "+name, false)
	}
	write("unrelated/u.go", sample["unrelated/u.go"]+"\n")
	wantCached("a change of an unrelated package", true)
}
