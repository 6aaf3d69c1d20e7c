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
	"regexp"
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
		if !isInternal(p) {
			all = append(all, p[1:])
		}
	}
	return all
}

func isInternal(path string) bool { return strings.Contains("/"+path+"/", "/internal/") }

// api is the types of some packages of a module.
type api struct {
	fset     *gotoken.FileSet
	packages map[string]*types.Package // by path, relative to the module
	reached  map[string]*types.Package // with the module's other packages whose types they use, by the same path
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
	var reach func(module string, p *types.Package)
	reach = func(module string, p *types.Package) {
		name, inModule := strings.CutPrefix(p.Path(), module+"/")
		if inModule && a.reached[name] == nil {
			a.reached[name] = p
			for _, i := range p.Imports() {
				reach(module, i)
			}
		}
	}
	for _, p := range loaded {
		if len(p.Errors) > 0 {
			t.Fatalf("%s: failed to load package %s: %v", tr.name, p.ID, p.Errors)
		}
		a.packages[strings.TrimPrefix(p.PkgPath, p.Module.Path+"/")] = p.Types
		reach(p.Module.Path, p.Types)
	}
	return a
}

// apiBreaks are the incompatible changes that apidiff finds. It uses up both arguments, because merge changes their types.
func apiBreaks(t *testing.T, old, now api) (breaks []string) {
	t.Helper()
	var compared []string
	for _, name := range slices.Sorted(maps.Keys(old.packages)) {
		if now.packages[name] == nil {
			breaks = append(breaks, name+": the package is gone")
		} else {
			compared = append(compared, name)
		}
	}
	before := old.export(old.merge(compared), filepath.Join(t.TempDir(), "old"))
	after := now.export(now.merge(compared), filepath.Join(t.TempDir(), "new"))
	exempt := notOffered(old, now)
	out, err := current.run(filepath.Join(current.dir, ".tools", "apidiff"), "-incompatible", before, after)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(strings.ReplaceAll(out, exportedPrefix, "")) {
		change := strings.Trim(line, "- \n")
		if subject := changedName.FindStringSubmatch(change); subject == nil || !exempt[subject[1]] {
			breaks = append(breaks, change)
		}
	}
	return breaks
}

// changedName matches the type or other declaration with which a line of apidiff begins.
var changedName = regexp.MustCompile(`^[(*]*([\w/-]+\.\w+)`)

// notOffered returns the old and the new merged names of the types in the importable packages that a release did not
// offer. The first release had such packages, and their types may have changed. Both arguments must have been merged.
func notOffered(old, now api) map[string]bool {
	names := map[string]bool{}
	for path, p := range old.reached {
		if old.packages[path] != nil || isInternal(path) {
			continue
		}
		for _, name := range p.Scope().Names() {
			names[path+"."+name] = true
			if now.reached[path] == nil {
				continue
			}
			if o, ok := now.reached[path].Scope().Lookup(name).(*types.TypeName); ok {
				if target, ok := types.Unalias(o.Type()).(*types.Named); ok {
					names[target.Obj().Name()] = true
				}
			}
		}
	}
	return names
}

// export writes a package as `apidiff -w` does.
func (a api) export(p *types.Package, path string) string {
	var b bytes.Buffer
	fmt.Fprintln(&b, p.Path())
	check(gcexportdata.Write(&b, a.fset, p))
	check(os.WriteFile(path, b.Bytes(), 0o600))
	return path
}

// exportedPrefix makes a name exported although it begins with the path of a package.
const exportedPrefix = "Exported·"

// merge moves the declarations of the module into one package, under names such as shared/relay.Options. Only what the
// named packages export is exported there.
//
// apidiff compares a type of another package by its name alone. So it would miss a method that is added to an internal
// interface with a public alias, and would report a type that has moved and left an alias. Within one package, it follows
// aliases, fields and signatures to every type that a user can reach, and to no other. A generic type that has moved is
// still reported, because apidiff cannot follow a generic alias.
func (a api) merge(exporting []string) *types.Package {
	merged := types.NewPackage("merged", "merged")
	for path, p := range a.reached {
		for _, name := range p.Scope().Names() {
			newName := path + "." + name
			if gotoken.IsExported(name) && slices.Contains(exporting, path) {
				newName = exportedPrefix + newName
			}
			merged.Scope().Insert(move(p.Scope().Lookup(name), merged, newName))
		}
	}
	return merged
}

// move returns o with another package and name. It changes a type's name in place, so that every use of the type follows.
func move(o types.Object, to *types.Package, name string) types.Object {
	switch o := o.(type) {
	case *types.Const:
		return types.NewConst(o.Pos(), to, name, o.Type(), o.Val())
	case *types.Func:
		return types.NewFunc(o.Pos(), to, name, o.Signature())
	case *types.TypeName:
		// The package is part of an unexported method's identity. The export data takes it from the receiver for a
		// concrete method, but from the method itself in an interface.
		for _, m := range interfaceMethods(o) {
			*m = *types.NewFunc(m.Pos(), to, m.Name(), m.Signature())
		}
		*o = *types.NewTypeName(o.Pos(), to, name, o.Type())
		return o
	default:
		return types.NewVar(o.Pos(), to, name, o.Type())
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
		"gone: the package is gone", "a.Removed: removed", "a.Thinned.Field: removed", "a.Thinned: no longer implements a.Sealed",
		"a.Iface.B: added", "b.Changed: changed", "c.Other: changed")
	wantBreaks(t, unlisted(importable(t, now), importable(t, old)), "extra is a new importable package")
}

// The check must report a change of an internal type that another module can reach, and accept every other change there.
func TestCompatAPIInternalPlanted(t *testing.T) {
	t.Parallel()
	const relay = `package relay; import "example.org/m/internal/core"
		type Observer = core.Observer
		type Member = core.Member
		type Options = core.Before
		func Open() *core.Handle { return nil }`
	const core = `package core; import "example.org/m/internal/leaf"
		type Observer interface{ Joined() }
		type Member struct{ KeptFor int; Conn *leaf.Conn; Embedded; hidden Hidden }
		type Embedded struct{ Promoted int }
		type Before struct{ Kept int }
		type Handle struct{}
		func (*Handle) Close() {}
		func (*Handle) Each(func(leaf.List[leaf.Item])) {}
		type Hidden struct{ Private int }
		type Unused interface{ Private() }
		func Private() {}`
	const leaf = `package leaf
		type Conn struct{ Epoch int }
		type List[T any] struct{ First T }
		type Item struct{ Key int }`
	module := func(changes ...string) api {
		change := strings.NewReplacer(changes...).Replace
		return loadAPI(t, writeTree(t, map[string]string{
			"go.mod":                "module example.org/m\ngo 1.26\n",
			"relay/relay.go":        change(relay),
			"internal/core/core.go": change(core),
			"internal/leaf/leaf.go": change(leaf),
		}), nil)
	}
	now := module(
		"Joined()", "Joined(); Counted()", "KeptFor", "Lifetime", "Epoch", "Generation", "Promoted int", "Promoted string",
		"Close", "Stop", "First", "Head", "Key", "ID",
		"Before", "After", "Kept int", "Kept, Added int", "Private", "Changed", // no other module can notice these
	)
	wantBreaks(t, apiBreaks(t, module(), now),
		"core.Observer.Counted: added", "core.Member.KeptFor: removed", "leaf.Conn.Epoch: removed",
		"core.Member.Promoted: changed", "core.Embedded.Promoted: changed",
		"core.Handle).Close: removed", "First: removed", "leaf.Item.Key: removed")
}
