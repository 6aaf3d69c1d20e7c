package shape

import (
	"cmp"
	"go/ast"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

// storeys are the files of packages from the ground up. A file uses only what files
// before it declare: their types, functions, methods, constants and variables.
var storeys = map[string][]string{
	"./shared/relay": {
		"doc", "attributes", "message", "admission", "limits", // words
		"conn", "member", "dialect", "observer", "unsaved", "remembered", "silences", "space", "addresses", "quota_memory", "trace", // what there is
		"refusals", "relay", "conns", "close", "members", "journal", "compute", "heartbeat", "group", "room", "hold", "send_jobs", "rates", "due", "opening", // one step each
		"rewrite", "asking", "doors", "quota_rules", "quota", "quota_day", "trail", // what an owner decides and sees
		"presence", "replaced", "turn", "shortcut", "join", "leave", "forget", "remove", "silence", "push", "contention", // what happens to a member
		"operate", "sweep", "events", "connect", "lost", "jobs", "recover", "check", // what comes from outside
	},
	"./shared/relay/mailbox": {
		"doc", "attributes", "entry", "tolds", "mailbox", "letter", "quota", "trail", "notes",
		"fence", "confirm", "lane", "notify", "find", "transient", "refuse",
		"pacer", "pump", "send", "owe", "keeper", "signs", "operate", "check",
	},
}

func TestFilesUseOnlyThoseBelow(t *testing.T) {
	for pattern, order := range storeys {
		loaded, err := packages.Load(&packages.Config{Mode: packages.LoadSyntax, Dir: root}, pattern)
		if err != nil || len(loaded) != 1 || len(loaded[0].Errors) > 0 {
			t.Fatal(pattern, err, loaded[0].Errors)
		}
		p := loaded[0]
		storey := func(file string) int { return slices.Index(order, file) }
		for _, name := range order {
			if !slices.ContainsFunc(p.GoFiles, func(path string) bool { return fileName(path) == name }) {
				t.Errorf("%s: there is no file %s: take it out of the list", pattern, name)
			}
		}
		for _, f := range p.Syntax {
			from := fileName(p.Fset.Position(f.Pos()).Filename)
			if storey(from) < 0 {
				t.Errorf("%s: %s is not in the list: put it above all that it uses", pattern, from)
			}
		}
		for _, a := range arrows(p) {
			if storey(a.from) <= storey(a.to) {
				t.Errorf("%s: %s uses %s of %s, which is above it", pattern, a.from, a.name, a.to)
			}
		}
	}
}

// arrow says that a file uses what another file of its package declares.
type arrow struct{ from, to, name string }

func arrows(p *packages.Package) []arrow {
	seen := map[arrow]bool{}
	for _, f := range p.Syntax {
		from := fileName(p.Fset.Position(f.Pos()).Filename)
		ast.Inspect(f, func(n ast.Node) bool {
			id, ok := n.(*ast.Ident)
			if !ok {
				return true
			}
			o := p.TypesInfo.Uses[id]
			if o == nil || o.Pkg() != p.Types || !shared(o) {
				return true
			}
			if a := (arrow{from, fileName(p.Fset.Position(o.Pos()).Filename), o.Name()}); a.from != a.to {
				seen[a] = true
			}
			return true
		})
	}
	var out []arrow
	for a := range seen {
		out = append(out, a)
	}
	slices.SortFunc(out, func(a, b arrow) int {
		return cmp.Or(cmp.Compare(a.from, b.from), cmp.Compare(a.to, b.to), cmp.Compare(a.name, b.name))
	})
	return out
}

// shared reports whether an object belongs to its package, or is a method of a type that
// does: fields come with their type.
func shared(o types.Object) bool {
	if fn, ok := o.(*types.Func); ok {
		return fn.Signature().Recv() == nil || !types.IsInterface(fn.Signature().Recv().Type())
	}
	return o.Parent() == o.Pkg().Scope()
}

func fileName(path string) string { return strings.TrimSuffix(filepath.Base(path), ".go") }
