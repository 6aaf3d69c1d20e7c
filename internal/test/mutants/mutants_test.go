//go:build unix

package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

func mutantsOf(src string) (all []*mutant, text string) {
	files := token.NewFileSet()
	info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}}
	f := must(parser.ParseFile(files, "p.go", src, 0))
	must(new(types.Config).Check("p", files, []*ast.File{f}, info))
	r := rewriter{name: "relay/core/p.go", file: files.File(f.Pos()), src: []byte(src), info: info, all: &all}
	text = r.rewrite(f)
	return all, text
}

const sample = "package p\nfunc f(a int, b bool) { if a-2*3 <= 1+1 && b { a++ } }\n"

// The rewriter puts each mutant, a small change of the code, behind a numbered run-time switch.
func TestRewrite(t *testing.T) {
	all, text := mutantsOf(sample)
	const want = "if Junction(1, true, ((((Compare(3, 1, Sum(4, false, a,2*3) , 1+1) <= 0) != On(2))) != Is(1)) && ((b) != Is(1))) { if !On(5) { a++ } }"
	if !strings.Contains(strings.ReplaceAll(text, "mutating.", ""), want) {
		t.Errorf("rewrite = %s, want it to contain %s", text, want)
	}
	moved, _ := mutantsOf("\n\n" + sample)
	changed, _ := mutantsOf(strings.Replace(sample, "a++", "a--", 1))
	if moved[0].id != all[0].id || changed[0].id == all[0].id || changed[0].key() != all[0].key() {
		t.Error("a mutant's id must depend on its function's text but not its line, and its key only on the change")
	}
}

// The report says why no test caught a mutant: all passed (survived), its time ran out (capped), some
// have not run yet (unfinished), or none executes it (unreached).
func TestReportSaysWhyAMutantLives(t *testing.T) {
	all, _ := mutantsOf(sample)
	m := all[0]
	two := []*test{{id: 1}, {id: 2}}
	m.allowance = time.Second
	for state, v := range map[string]verdict{
		"survived": {Passed: []uint64{1, 2}, Spent: time.Second}, "capped": {Passed: []uint64{1}, Spent: time.Second}, "unfinished": {Passed: []uint64{1}},
	} {
		var out strings.Builder
		h := &campaign{Verdicts: map[uint64]verdict{m.id: v}, reaching: map[uint64][]*test{m.id: two}}
		h.report(&out, all, all[:2], nil)
		if !strings.Contains(out.String(), " 1 "+state) || !strings.Contains(out.String(), " 1 unreached") {
			t.Errorf("report printed %q, want 1 %s and 1 unreached", out.String(), state)
		}
	}
}

// The report fails if the list of accepted survivors names a killed or missing mutant, or omits a
// living one.
func TestReasonsAreChecked(t *testing.T) {
	all, _ := mutantsOf(sample)
	h := &campaign{Verdicts: map[uint64]verdict{all[0].id: {Killer: 1}}, reaching: map[uint64][]*test{all[0].id: {{name: "TestF", id: 1}}}}
	reasons := must(readReasons("# A comment.\n\n" + all[0].key() + "\ngone\n\tHarmless.\n\n" + all[1].key() + "\n\tOpen.\n"))
	want := []string{
		"TestF kills a listed survivor: " + all[0].key(), "a listed survivor does not exist: gone",
		"3 mutants, in capitals above, need a test or a place in " + reasonsFile,
	}
	if got := h.report(io.Discard, all, all, reasons); !slices.Equal(got, want) {
		t.Errorf("report = %q, want %q", got, want)
	}
	if _, err := readReasons(all[0].key()); err == nil {
		t.Error("readReasons accepted a name without a reason, want an error")
	}
}

// A package that has moved would otherwise drop out of the strict ones in silence.
func TestListedPathsExist(t *testing.T) {
	t.Chdir("../../..")
	paths := slices.Concat(scenarioPackages, slices.Collect(maps.Keys(simulations)))
	for _, pkg := range strictPackages {
		paths = append(paths, "shared/"+pkg)
	}
	for key := range must(readReasons(string(must(os.ReadFile(reasonsFile))))) {
		paths = append(paths, "shared/"+strings.Fields(key)[0])
	}
	for _, path := range paths {
		if _, err := os.Stat(path); err != nil {
			t.Errorf("a list names what does not exist: %v", err)
		}
	}
}
