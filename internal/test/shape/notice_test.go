package shape

import (
	"go/build"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"
)

const (
	notice = "This package is test infrastructure of Blindpost, and is not meant for users."
	// releasedProofPackages is how many importable packages the releases have below internal/test. They have to stay.
	releasedProofPackages = 37
)

// Every importable package under internal/test must carry the notice. Their number is fixed, because a
// released package becomes public API.
func TestInfrastructureIsMarkedAndDoesNotGrow(t *testing.T) {
	importable := 0
	err := filepath.WalkDir(filepath.Join(root, proof), func(dir string, e fs.DirEntry, err error) error {
		switch {
		case err != nil || !e.IsDir():
			return err
		case e.Name() == "internal" || e.Name() == "testdata" || e.Name() == "node_modules":
			return fs.SkipDir
		}
		if p, _ := build.ImportDir(dir, 0); len(p.GoFiles) > 0 && !p.IsCommand() { // a folder without Go files is no error here
			importable++
			if !strings.Contains(packageDoc(t, p), notice) {
				t.Errorf("the documentation of %s lacks: %s", dir, notice)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if importable != releasedProofPackages {
		t.Errorf("%s has %d importable packages, want %d: a new one goes under an internal/", proof, importable, releasedProofPackages)
	}
}

func packageDoc(t *testing.T, p *build.Package) (doc string) {
	for _, name := range p.GoFiles {
		f, err := parser.ParseFile(token.NewFileSet(), filepath.Join(p.Dir, name), nil, parser.PackageClauseOnly|parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		doc += f.Doc.Text()
	}
	return doc
}
