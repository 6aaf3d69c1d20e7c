//go:build judges

package upgrade

import (
	"bytes"
	"fmt"
	gotoken "go/token"
	"go/types"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/gcexportdata"
	"golang.org/x/tools/go/packages"
)

// newPackages are importable packages that no release has offered yet. Each is a promise for good,
// so a package that is not meant for users goes under internal/ instead.
var newPackages = []string{
	"functions/historyrig", // the released rig.Cloud can reach the local stack only through it
}

// The exported Go API must have no incompatible change (a "break") since any release.
func TestCompatAPI(t *testing.T) {
	eachRelease(t, func(t *testing.T, r release, old tree) {
		wantNone(t, apiBreaks(t, loadAPI(t, old, r.packages), loadAPI(t, current, nil)))
	})
}

// Every importable package must have been released, or be listed in newPackages.
func TestCompatAPINewPackages(t *testing.T) {
	t.Parallel()
	offered := slices.Clone(newPackages)
	for _, r := range releases {
		if r.packages == nil {
			offered = append(offered, importable(t, r.checkout(t))...)
		}
		offered = append(offered, r.packages...)
	}
	wantNone(t, unlisted(importable(t, current), offered))
}

func unlisted(have, offered []string) (breaks []string) {
	for _, p := range have {
		if !slices.Contains(offered, p) {
			breaks = append(breaks, p+" is a new importable package: move it under internal/, or add it to newPackages")
		}
	}
	return breaks
}

// importable lists the packages that another module can import, relative to the module.
func importable(t *testing.T, tr tree) []string {
	t.Helper()
	out, err := tr.run("go", "list", "-find", "-f", `{{if and .GoFiles (ne .Name "main")}}{{slice .ImportPath (len .Module.Path)}}{{end}}`, "./...")
	if err != nil {
		t.Fatal(err)
	}
	var all []string
	for _, p := range strings.Fields(out) {
		if !strings.Contains(p+"/", "/internal/") {
			all = append(all, p[1:])
		}
	}
	return all
}

// api is the types of some packages of a module.
type api struct {
	fset     *gotoken.FileSet
	packages map[string]*types.Package // by path, relative to the module
	reached  map[string]*types.Package // with all that they import, by import path
}

// loadAPI loads the named packages, or all that are importable.
func loadAPI(t *testing.T, tr tree, names []string) api {
	t.Helper()
	if names == nil {
		names = importable(t, tr)
	}
	var patterns []string
	for _, name := range names {
		patterns = append(patterns, "./"+name)
	}
	a := api{gotoken.NewFileSet(), map[string]*types.Package{}, map[string]*types.Package{}}
	mode := packages.NeedName | packages.NeedTypes | packages.NeedModule
	loaded, err := packages.Load(&packages.Config{Mode: mode, Dir: tr.dir, Fset: a.fset}, patterns...)
	if err != nil || len(loaded) == 0 {
		t.Fatalf("%s: %d packages were loaded: %v", tr.name, len(loaded), err)
	}
	var reach func(*types.Package)
	reach = func(p *types.Package) {
		if a.reached[p.Path()] == nil {
			a.reached[p.Path()] = p
			for _, i := range p.Imports() {
				reach(i)
			}
		}
	}
	for _, p := range loaded {
		if len(p.Errors) > 0 {
			t.Fatalf("%s: failed to load package %s: %v", tr.name, p.ID, p.Errors)
		}
		a.packages[strings.TrimPrefix(p.PkgPath, p.Module.Path+"/")] = p.Types
		reach(p.Types)
	}
	return a
}

// apiBreaks are the incompatible changes that apidiff finds.
func apiBreaks(t *testing.T, old, now api) (breaks []string) {
	t.Helper()
	dir := t.TempDir()
	for _, name := range slices.Sorted(maps.Keys(old.packages)) {
		p := now.packages[name]
		if p == nil {
			breaks = append(breaks, name+": the package is gone")
			continue
		}
		before := old.export(old.packages[name], filepath.Join(dir, "old"))
		restore := undoMoves(old, now, p)
		after := now.export(p, filepath.Join(dir, "new"))
		restore()
		out, err := current.run(filepath.Join(current.dir, ".tools", "apidiff"), "-incompatible", before, after)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(out) {
			breaks = append(breaks, name+": "+strings.Trim(line, "- \n"))
		}
	}
	return breaks
}

// export writes a package as `apidiff -w` does.
func (a api) export(p *types.Package, path string) string {
	var b bytes.Buffer
	fmt.Fprintln(&b, p.Path())
	check(gcexportdata.Write(&b, a.fset, p))
	check(os.WriteFile(path, b.Bytes(), 0o600))
	return path
}

// undoMoves puts each type that has moved and left an alias back into its old package, until restore
// is called. apidiff compares types of different packages by name alone: it would report every such
// move as a break, and would not look at the fields and methods of the moved type. A generic
// type that has moved is still reported: apidiff cannot follow a generic alias.
func undoMoves(old, now api, compared *types.Package) (restore func()) {
	saved := map[*types.TypeName]types.TypeName{}
	savedMethods := map[*types.Func]types.Func{}
	rename := func(o *types.TypeName, p *types.Package, name string) {
		// The package is part of an unexported method's identity. The export data takes it from the receiver for a
		// concrete method, but from the method itself in an interface.
		for _, m := range interfaceMethods(o) {
			savedMethods[m] = *m
			*m = *types.NewFunc(m.Pos(), p, m.Name(), m.Signature())
		}
		saved[o] = *o
		*o = *types.NewTypeName(o.Pos(), p, name, o.Type())
	}
	// The compared package comes first, in case two old types have become one.
	for _, path := range slices.Concat([]string{compared.Path()}, slices.Sorted(maps.Keys(old.reached))) {
		before := old.reached[path]
		p := now.reached[path]
		if before == nil {
			continue
		}
		if p == nil {
			for _, moved := range movedInternalTypes(before, now) {
				rename(moved, before, moved.Name())
			}
			continue
		}
		for _, name := range before.Scope().Names() {
			was, _ := before.Scope().Lookup(name).(*types.TypeName)
			alias, _ := p.Scope().Lookup(name).(*types.TypeName)
			if was == nil || was.IsAlias() || alias == nil || !alias.IsAlias() {
				continue
			}
			target, ok := types.Unalias(alias.Type()).(*types.Named)
			if !ok {
				continue
			}
			moved := target.Obj()
			_, done := saved[moved]
			switch {
			case done || moved.Pkg() == nil || moved.Pkg() == compared:
			case p == compared:
				rename(moved, p, "moved"+name) // apidiff follows an alias within a package
			case !mentions(old.reached[compared.Path()], moved):
				rename(alias, p, "alias"+name)
				rename(moved, p, name)
			}
		}
	}
	return func() {
		for o, was := range saved {
			*o = was
		}
		for m, was := range savedMethods {
			*m = was
		}
	}
}

// interfaceMethods returns the methods that o declares, if it defines an interface.
func interfaceMethods(o *types.TypeName) []*types.Func {
	declared, ok := o.Type().Underlying().(*types.Interface)
	if !ok || o.IsAlias() {
		return nil
	}
	return slices.Collect(declared.ExplicitMethods())
}

// movedInternalTypes are the types of an internal package that now has another internal path. They need no alias,
// because no other module can name them.
func movedInternalTypes(before *types.Package, now api) (moved []*types.TypeName) {
	_, name, internal := strings.Cut(before.Path(), "/internal/")
	for path, p := range now.reached {
		if !internal || !strings.HasSuffix(path, "/internal/"+name) {
			continue
		}
		for _, name := range before.Scope().Names() {
			if o, ok := p.Scope().Lookup(name).(*types.TypeName); ok && !o.IsAlias() {
				moved = append(moved, o)
			}
		}
	}
	return moved
}

// mentions reports whether an old package knew a type under its present name already. That name has
// to stay when another old type has become an alias of it.
func mentions(old *types.Package, o *types.TypeName) bool {
	return slices.ContainsFunc(old.Imports(), func(p *types.Package) bool {
		was, ok := p.Scope().Lookup(o.Name()).(*types.TypeName)
		return ok && !was.IsAlias() && p.Path() == o.Pkg().Path()
	})
}

// The check must report deliberate incompatibilities between two small modules, and accept a move with an
// alias.
func TestCompatAPIPlanted(t *testing.T) {
	t.Parallel()
	const mod = "module example.org/m\ngo 1.26\n"
	old := writeTree(t, map[string]string{
		"go.mod":       mod,
		"gone/gone.go": "package gone",
		"a/a.go": `package a
			type Moved struct{ Kept int }
			func (Moved) Method() {}
			type Sealed interface{ seal() }
			func (Moved) seal() {}
			func (Thinned) seal() {}
			type Thinned struct{ Kept, Field int }
			type Iface interface{ A() }
			func Func(Moved) {}
			func Removed() {}`,
		"b/b.go": `package b; import "example.org/m/a"; func Use(a.Moved) {}; func Changed(a.Moved) {}`,
		"c/c.go": `package c; import "example.org/m/c/internal/leaf"; func Get() (_ leaf.A) { return }; func Other() (_ leaf.A) { return }`,

		"c/internal/leaf/leaf.go": "package leaf; type A int",
	})
	now := writeTree(t, map[string]string{
		"go.mod":         mod,
		"extra/extra.go": "package extra",
		"internal/core/core.go": `package core
			type Renamed struct{ Kept, Added int }
			func (Renamed) Method() {}
			type Sealed interface{ seal() }
			func (Renamed) seal() {}
			type Thinned struct{ Kept int }`,
		"a/a.go": `package a; import "example.org/m/internal/core"
			type Moved = core.Renamed
			type Sealed = core.Sealed
			type Thinned = core.Thinned
			type Iface interface{ A(); B() }
			func Func(Moved) {}`,
		"b/b.go": `package b; import "example.org/m/a"; func Use(a.Moved) {}; func Changed(a.Thinned) {}`,
		"c/c.go": `package c; import "example.org/m/internal/leaf"; func Get() (_ leaf.A) { return }; func Other() (_ leaf.B) { return }`,

		"internal/leaf/leaf.go": "package leaf; type A int; type B string",
	})
	wantBreaks(t, apiBreaks(t, loadAPI(t, old, nil), loadAPI(t, now, nil)),
		"gone: the package is gone", "a: Removed: removed", "Thinned.Field: removed", "Thinned: no longer implements Sealed",
		"a: Iface.B: added", "b: Changed: changed", "c: Other: changed")
	wantBreaks(t, unlisted(importable(t, now), importable(t, old)), "extra is a new importable package")
}
