package shape

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// An int has 32 bits on linux/arm, so a comparator that returns int(a - b) sorts two durations wrongly
// once they are 2.1 s apart. The tests run with 64 bits and cannot show that.
func TestNoComparatorTruncatesADifference(t *testing.T) {
	files := token.NewFileSet()
	comparators := 0
	err := filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name := filepath.ToSlash(strings.TrimPrefix(path, root+"/"))
		hidden := strings.HasPrefix(e.Name(), ".") && path != root
		if e.IsDir() && (hidden || e.Name() == "testdata" || e.Name() == "cdk.out" || slices.Contains(buildOutput, name)) {
			return fs.SkipDir
		}
		if e.IsDir() || !strings.HasSuffix(name, ".go") {
			return nil
		}
		f, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for n := range ast.Preorder(f) {
			if !isComparator(n) {
				continue
			}
			comparators++
			for inner := range ast.Preorder(n) {
				if isTruncatedDifference(inner) {
					t.Errorf("%s:%d converts a difference to int; use cmp.Compare", name, files.Position(inner.Pos()).Line)
				}
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if comparators < 20 {
		t.Errorf("%d comparators were seen: not the whole tree", comparators)
	}
}

// isComparator reports whether n is a function of the form func(a, b T) int.
func isComparator(n ast.Node) bool {
	var fn *ast.FuncType
	switch n := n.(type) {
	case *ast.FuncLit:
		fn = n.Type
	case *ast.FuncDecl:
		fn = n.Type
	default:
		return false
	}
	takesPair := len(fn.Params.List) == 1 && fn.Params.NumFields() == 2
	return takesPair && fn.Results.NumFields() == 1 && types.ExprString(fn.Results.List[0].Type) == "int"
}

// isTruncatedDifference reports whether n is int(a - b) or int(a.Sub(b)).
func isTruncatedDifference(n ast.Node) bool {
	conversion, ok := n.(*ast.CallExpr)
	if !ok || types.ExprString(conversion.Fun) != "int" {
		return false
	}
	switch operand := conversion.Args[0].(type) {
	case *ast.BinaryExpr:
		return operand.Op == token.SUB
	case *ast.CallExpr:
		return strings.HasSuffix(types.ExprString(operand.Fun), ".Sub")
	}
	return false
}
