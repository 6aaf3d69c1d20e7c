package shape

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

// Only Conns.closeConn may close a connection at the gateway, because it records that the relay
// started the close. Without that record, API Gateway's disconnect event would look like a clean close
// by the peer, which confirms messages that the peer may never have received.
func TestOneFunctionClosesConnections(t *testing.T) {
	loaded, err := packages.Load(&packages.Config{Mode: packages.LoadSyntax, Dir: root}, "./shared/relay/...", "./shared/dialect/...")
	if err != nil || packages.PrintErrors(loaded) > 0 {
		t.Fatal("failed to load the packages:", err)
	}
	var callers []string
	for _, p := range loaded {
		for _, f := range p.Syntax {
			for _, decl := range f.Decls {
				ast.Inspect(decl, func(n ast.Node) bool {
					if id, ok := n.(*ast.Ident); ok && isFrontClose(p.TypesInfo.Uses[id]) {
						where := p.Fset.Position(id.Pos()).String()
						if fn, ok := decl.(*ast.FuncDecl); ok {
							where = p.Name + "." + fn.Name.Name
						}
						callers = append(callers, where)
					}
					return true
				})
			}
		}
	}
	if !slices.Equal(callers, []string{"core.closeConn"}) {
		t.Errorf("the front's Close is used in %v; call Conns.Close or Conns.ForceClose instead", callers)
	}
}

// isFrontClose reports whether o is a method Close with a close code, of any type but Conns.
func isFrontClose(o types.Object) bool {
	fn, ok := o.(*types.Func)
	return ok && fn.Name() == "Close" && strings.Contains(fn.Signature().Params().String(), "gateway.CloseCode") &&
		!strings.HasSuffix(fn.FullName(), "core.Conns).Close")
}
