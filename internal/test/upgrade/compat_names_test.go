//go:build long

package upgrade

import (
	"fmt"
	gotoken "go/token"
	"go/types"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

// clientPackages and stackPackage match the public packages. Each has a file doc.go.
const (
	clientPackages = "shared/client/*"
	stackPackage   = "infra/relaystack"
)

// withCDK selects the code of stackPackage, and of the programs that import it.
const withCDK = "-tags=cdk"

// The Go names that the newest release shows to users still exist, with the same types.
func TestCompatAPINames(t *testing.T) {
	old := only(t, newest)
	atLeast(t, 200, len(shownNames(t, old)), "Go names")
	wantOrdered(t, nameBreaks(t, old, current))
}

func TestCompatAPINamesPlanted(t *testing.T) {
	t.Parallel()
	const source = `// Package a has [Open] and [Store].
		package a
		type Store interface{ Load() }
		type Config struct{ Base; Kept, Retyped, Unshown int }
		type Base struct{ Promoted int }
		type Handle struct{}
		func (*Handle) Close(force bool) {}
		func Open(Config) *Handle { return nil }
		func InExample() {}
		func Internal() {}`
	module := func(changes ...string) tree {
		return writeTree(t, map[string]string{
			"go.mod":                 "module example.org/m\ngo 1.27\n",
			"shared/client/a/doc.go": strings.NewReplacer(changes...).Replace(source),
			stackPackage + "/doc.go": "// Package relaystack has [Relay].\npackage relaystack",
			stackPackage + "/new.go": strings.NewReplacer(changes...).Replace("//go:build cdk\n\npackage relaystack; type Relay struct{}"),
			"README.md":              "Set `Config.Kept`, `Retyped` and `Promoted`, and call `Close`. Unshown and Internal are prose.",
			"examples/b/main.go":     `package main; import "example.org/m/shared/client/a"; func main() { a.InExample() }`,
		})
	}
	harmless := module("Unshown", "Added", "Internal", "Other", "force", "isForced", "Base;", "Promoted int;")
	wantBreaks(t, nameBreaks(t, module(), harmless))
	broken := module("Load()", "Load(); Save()", "Retyped, ", "", "Base;", "Retyped string;", "force bool", "", "InExample", "Renamed", "Relay", "Stack")
	wantBreaks(t, nameBreaks(t, module(), broken),
		"a.Store: was", "a.Config.Retyped: was int, is string", "a.Config.Promoted: the name is gone", "a.Handle.Close: was", "a.InExample: the name is gone",
		"relaystack.Relay: the name is gone")
}

func nameBreaks(t *testing.T, old, now tree) (breaks []string) {
	shown := shownNames(t, old)
	loaded := loadClients(t, now)
	for _, name := range slices.Sorted(maps.Keys(shown)) {
		if o := lookUp(loaded, name); o == nil {
			breaks = append(breaks, name+": the name is gone")
		} else if is := describe(o); is != shown[name] {
			breaks = append(breaks, fmt.Sprintf("%s: was %s, is %s", name, shown[name], is))
		}
	}
	return breaks
}

// goPrograms are the Go files of the folder examples, without their tests, and the files with the libraries' Example
// functions.
func (tr tree) goPrograms() []string {
	programs := slices.DeleteFunc(tr.glob("examples/*/*.go"), func(file string) bool { return strings.HasSuffix(file, "_test.go") })
	for _, file := range tr.glob(clientPackages + "/*_test.go") {
		if strings.Contains(tr.read(file), "\nfunc Example") {
			programs = append(programs, file)
		}
	}
	return programs
}

// shownWords are the capitalised words that may be names of a package. They come from the code of the user pages, from the
// examples that import the package, and from the links in its comment and in its files to which the user pages link.
func shownWords(tr tree, pkg string) []string {
	folder := path.Dir(tr.glob("shared/client/"+pkg+"/doc.go", "infra/"+pkg+"/doc.go")[0])
	text := codeIn(tr.userPages())
	for _, file := range tr.goPrograms() {
		if source := tr.read(file); strings.Contains(source, folder+`"`) {
			text += "\n" + strings.Join(captures(`(\.[A-Z]\w*|[A-Z]\w*:)`, source), " ") // selectors, and fields in literals
		}
	}
	linked := captures(`\]\(\.\./\.\./(`+folder+`/\w+\.go)\)`, tr.userPages())
	for _, file := range append(linked, folder+"/doc.go") {
		text += "\n" + strings.Join(captures(`\[([A-Z][\w.]*)\]`, tr.read(file)), " ")
	}
	return missing(captures(`\b([A-Z]\w*)`, text), nil)
}

// shownNames describes the declarations that shownWords names, by keys such as skald.Agent.Send. A type also counts if
// a shown declaration uses it. A word does not say whose method or field it is, so it counts for each shown type.
func shownNames(t *testing.T, tr tree) map[string]string {
	loaded := loadClients(t, tr)
	shown := map[string]string{}
	var show func(name string, words []string)
	show = func(name string, words []string) {
		o := lookUp(loaded, name)
		if o == nil || shown[name] != "" {
			return
		}
		shown[name] = describe(o)
		for _, used := range captures(`(\w+\.[A-Z]\w*)`, shown[name]) {
			show(used, words)
		}
		if _, isType := o.(*types.TypeName); isType {
			for _, word := range words {
				show(name+"."+word, words)
			}
		}
	}
	for _, pkg := range slices.Sorted(maps.Keys(loaded)) {
		words := shownWords(tr, pkg)
		for _, word := range words {
			show(pkg+"."+word, words)
		}
	}
	return shown
}

// loadClients returns the public packages by their names.
func loadClients(t *testing.T, tr tree) map[string]*types.Package {
	t.Helper()
	var patterns []string
	for _, file := range tr.glob(clientPackages+"/doc.go", stackPackage+"/doc.go") {
		if name := path.Base(path.Dir(file)); name != "stack" { // v0.16.0 has the operator's package here
			patterns = append(patterns, "./"+path.Dir(file))
		}
	}
	loaded := map[string]*types.Package{}
	for _, p := range must(packages.Load(&packages.Config{Mode: packages.NeedName | packages.NeedTypes, Dir: tr.dir, BuildFlags: []string{withCDK}}, patterns...)) {
		if len(p.Errors) > 0 {
			t.Fatalf("%s: failed to load %s: %v", tr.name, p.ID, p.Errors)
		}
		loaded[p.Name] = p.Types
	}
	return loaded
}

// lookUp finds package.Name or package.Type.Member, or returns nil.
func lookUp(loaded map[string]*types.Package, name string) types.Object {
	parts := strings.Split(name, ".")
	pkg := loaded[parts[0]]
	if pkg == nil {
		return nil
	}
	o := pkg.Scope().Lookup(parts[1])
	if o == nil || len(parts) == 2 {
		return o
	}
	member, _, _ := types.LookupFieldOrMethod(o.Type(), true, nil, parts[2])
	return member
}

// describe says what a program can rely on. A struct may gain members, and so may an interface that only its package can
// implement. Packages go by their names, so that one behind the public ones can move.
func describe(o types.Object) string {
	if _, isType := o.(*types.TypeName); !isType {
		return typeText(o.Type())
	}
	switch underlying := o.Type().Underlying().(type) {
	case *types.Struct:
		return "a struct"
	case *types.Interface:
		var methods []string
		for m := range underlying.Methods() {
			if !m.Exported() {
				return "a sealed interface"
			}
			methods = append(methods, m.Name()+" "+typeText(m.Type()))
		}
		return "an interface with " + strings.Join(methods, "; ")
	default:
		return "a type of " + typeText(underlying)
	}
}

// typeText leaves out the names of a function's parameters and results.
func typeText(typ types.Type) string {
	if s, ok := typ.(*types.Signature); ok {
		typ = types.NewSignatureType(nil, nil, nil, unnamed(s.Params()), unnamed(s.Results()), s.Variadic())
	}
	return types.TypeString(typ, (*types.Package).Name)
}

func unnamed(tuple *types.Tuple) *types.Tuple {
	var all []*types.Var
	for v := range tuple.Variables() {
		all = append(all, types.NewParam(gotoken.NoPos, nil, "", v.Type()))
	}
	return types.NewTuple(all...)
}
