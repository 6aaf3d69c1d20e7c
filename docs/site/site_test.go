package main

import (
	"bytes"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

var repository = os.DirFS("../..")

func TestLinksLeadToEveryPageAndNeverNowhere(t *testing.T) {
	files, err := build(repository)
	if err != nil {
		t.Fatal(err)
	}
	pages, _ := fs.Glob(repository, "docs/*/*.md")
	if len(pages) < 30 {
		t.Fatalf("%d pages were found: not the whole manual", len(pages))
	}
	top, _ := fs.Glob(repository, "docs/*.md")
	for _, name := range append(top, pages...) {
		if files[published(name)] == nil {
			t.Errorf("no link leads to %s", name)
		}
	}
}

// Messages, comments, scripts and alert rules point to pages too, and the link check does not see those.
func TestPagesNamedInSourceFilesExist(t *testing.T) {
	files, err := build(repository)
	if err != nil {
		t.Fatal(err)
	}
	reference := regexp.MustCompile(`(docs/[a-z/-]+\.md)(?:#([a-z0-9-]+))?`)
	found := 0
	err = fs.WalkDir(repository, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case slices.Contains([]string{".git", ".tools", "bin", "blindpost-data", "cdk.out", "dist", "docs"}, name) && d.IsDir():
			return fs.SkipDir
		case d.Name() == "node_modules" && d.IsDir(): // other people's packages, which a guide has installed
			return fs.SkipDir
		case !d.Type().IsRegular():
			return nil
		case path.Base(name) == "README.md" && files[published(name)] == nil:
			t.Errorf("no link leads to %s, so its links are not checked", name)
		}
		source, err := fs.ReadFile(repository, name)
		if !bytes.Contains(source, []byte("docs/")) { // much faster than the regular expression
			return err
		}
		for _, m := range reference.FindAllStringSubmatch(string(source), -1) {
			found++
			page := files[published(m[1])]
			if page == nil || m[2] != "" && !bytes.Contains(page, []byte(`id="`+m[2]+`"`)) {
				t.Errorf("%s points to %s, which does not exist", name, m[0])
			}
		}
		return err
	})
	if err != nil || found < 20 {
		t.Fatalf("%d references found: %v", found, err)
	}
}

func TestPlotsShowTheFigures(t *testing.T) {
	files, err := drawPlots(repository)
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range files {
		if got, _ := fs.ReadFile(repository, name); !bytes.Equal(got, want) {
			t.Errorf("%s does not show what %s says: run make site", name, figures)
		}
	}
}

func TestLinks(t *testing.T) {
	for link, want := range map[string]string{
		"../README.md#a-b-1":  `href="../index.html#a-b-1"`,
		"../code":             `href="../code.html"`,
		"https://a.example/b": `href="https://a.example/b"`,
		"../README.md#a-b-2":  "docs/a.md: there is no heading README.md#a-b-2",
		"gone.md":             "docs/a.md: open docs/gone.md",
	} {
		files, err := build(fstest.MapFS{
			home:        {Data: []byte("# A, b\n[a](docs/a.md)\n# A `b`\n")},
			"docs/a.md": {Data: []byte("[x](" + link + ")")},
			"code/x.go": {},
		})
		got := string(files["docs/a.html"])
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s gives %s", link, got)
		}
	}
}
