//go:build unix

package main

import (
	"encoding/json"
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"

	"blindpost/internal/test/mutants/mutating"
)

var (
	mutated = []string{"./shared/relay/...", "./shared/dialect/...", "./shared/table/..."}
	// The tests of these packages run against the mutants, besides those of the mutated packages.
	scenarioPackages = []string{"internal/test/skald/scenarios", "internal/test/agentknock/scenarios", "internal/test/aelos/scenarios"}
	// simulations says how many tests each simulation contributes. A test runs five fixed seeds.
	simulations = map[string]int{"internal/test/skald/sim": 60, "internal/test/agentknock/sim": 15, "internal/test/aelos/sim": 15}
)

// test is the unit that is run against a mutant: one test function, one scenario of a conformance
// suite, or five seeds of a simulation.
type test struct {
	pkg, name string // pkg is a path from the root of the repository
	start     int    // the first seed
	id        uint64 // in the cache; it changes with the text of the function
}

func (t *test) binary() string {
	return filepath.Join(work, strings.ReplaceAll(t.pkg, "/", "-")+".test")
}

// compile rewrites the mutated packages so that they contain every mutant behind a run-time switch,
// and builds their test binaries. It uses a build overlay, so the repository's files stay unchanged.
func compile() (all []*mutant, tests []*test) {
	loaded := must(packages.Load(&packages.Config{Mode: packages.LoadSyntax}, mutated...))
	if packages.PrintErrors(loaded) > 0 {
		os.Exit(1)
	}
	root := must(filepath.Abs("."))
	shared := filepath.Join(root, "shared")
	replace := map[string]string{}
	for _, p := range loaded {
		tests = append(tests, testsOf(must(filepath.Rel(root, p.Dir)))...)
		for _, f := range p.Syntax {
			if ast.IsGenerated(f) {
				continue
			}
			file := p.Fset.File(f.Pos())
			r := rewriter{name: must(filepath.Rel(shared, file.Name())), file: file, src: must(os.ReadFile(file.Name())), info: p.TypesInfo, all: &all}
			replace[file.Name()] = write("src/"+r.name+".txt", []byte(r.rewrite(f)))
		}
	}
	if len(all) >= mutating.Most {
		log.Fatal("too many mutants: raise mutating.Most")
	}
	for _, pkg := range scenarioPackages {
		tests = append(tests, testsOf(pkg)...)
	}
	for pkg, n := range simulations {
		for i := range n {
			tests = append(tests, &test{pkg, "TestSimulation", 1 + 5*i, hash(fmt.Sprint(pkg, i))})
		}
	}
	overlay := write("overlay.json", must(json.Marshal(map[string]any{"Replace": replace})))
	for i, t := range tests {
		if i == 0 || t.pkg != tests[i-1].pkg {
			cmd := exec.Command("go", "test", "-c", "-vet=off", "-ldflags=-s -w", "-overlay", overlay, "-o", t.binary(), "./"+t.pkg)
			cmd.Stderr = os.Stderr
			check(cmd.Run())
		}
	}
	return all, tests
}

var isTest = regexp.MustCompile(`^(Test|Fuzz)`)

func testsOf(pkg string) (tests []*test) {
	p := must(build.ImportDir(pkg, 0))
	for _, name := range append(p.TestGoFiles, p.XTestGoFiles...) {
		src := must(os.ReadFile(filepath.Join(p.Dir, name)))
		f := must(parser.ParseFile(token.NewFileSet(), name, src, parser.SkipObjectResolution))
		for _, d := range f.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok && fn.Recv == nil && isTest.MatchString(fn.Name.Name) && fn.Name.Name != "TestMain" {
				whole := &test{pkg, fn.Name.Name, 1, hash(pkg + string(src[fn.Pos()-f.FileStart:fn.End()-f.FileStart]))}
				tests = append(tests, whole.parts()...)
			}
		}
	}
	return tests
}

var scenarioName = regexp.MustCompile(`Name:\s+"(\w+_\w+)"`)

// parts splits a conformance suite, which is too slow as a whole, into its scenarios. Any other
// test stays whole.
func (t *test) parts() (parts []*test) {
	if !slices.Contains(scenarioPackages, t.pkg) || !strings.HasSuffix(t.name, "Conformance") {
		return []*test{t}
	}
	for _, file := range must(filepath.Glob(filepath.Join(t.pkg, "../conformance/*.go"))) {
		src := string(must(os.ReadFile(file)))
		for _, match := range scenarioName.FindAllStringSubmatch(src, -1) {
			parts = append(parts, &test{t.pkg, t.name + "/" + match[1], 1, hash(match[1] + src)})
		}
	}
	if len(parts) == 0 {
		log.Fatal("found no scenario of ", t.name)
	}
	return parts
}

// write replaces a file in the work folder atomically, and returns its path.
func write(name string, data []byte) string {
	path := filepath.Join(work, name)
	check(os.MkdirAll(filepath.Dir(path), 0o755))
	check(os.WriteFile(path+".new", data, 0o644))
	check(os.Rename(path+".new", path))
	return path
}
