package rig

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// calledBy reports whether a function or method of the package in dir, a path from the module's root, is on the call
// stack. It replaces the engine's knowledge of which handler is running. Both arguments must be string literals, so
// that TestCalledByNamesExist can check them.
func calledBy(dir, function string) bool {
	var callers [64]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(2, callers[:])])
	for {
		f, more := frames.Next()
		inPackage := strings.Contains(f.Function, "/"+dir+".") // whatever path `make module` has given the module
		found := inPackage && strings.HasSuffix(f.Function, "."+function)
		if found || !more {
			return found
		}
	}
}

// A mutation that waits for a function which has been renamed or moved plants no bug, or another one than it says.
func TestCalledByNamesExist(t *testing.T) {
	fset := token.NewFileSet()
	calls := callsOf("calledBy", parseFiles(t, fset, "*_test.go"))
	if len(calls) == 0 {
		t.Fatal("found no call of calledBy")
	}
	for _, call := range calls {
		at := fset.Position(call.Pos())
		dir, function := stringLiteral(call.Args[0]), stringLiteral(call.Args[1])
		if dir == "" || function == "" {
			t.Errorf("%s: the arguments of calledBy must be string literals", at)
		} else if !slices.Contains(functionsIn(t, dir), function) {
			t.Errorf("%s: calledBy names %s, but %s declares no such function", at, function, dir)
		}
	}
}

func parseFiles(t *testing.T, fset *token.FileSet, pattern string) (files []*ast.File) {
	t.Helper()
	paths, err := filepath.Glob(pattern)
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range paths {
		file, err := parser.ParseFile(fset, path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	return files
}

func callsOf(function string, files []*ast.File) (calls []*ast.CallExpr) {
	for _, file := range files {
		for node := range ast.Preorder(file) {
			if call, ok := node.(*ast.CallExpr); ok {
				if name, ok := call.Fun.(*ast.Ident); ok && name.Name == function {
					calls = append(calls, call)
				}
			}
		}
	}
	return calls
}

// stringLiteral returns the value of e, or "" if e is no string literal.
func stringLiteral(e ast.Expr) string {
	literal, ok := e.(*ast.BasicLit)
	if !ok {
		return ""
	}
	value, _ := strconv.Unquote(literal.Value)
	return value
}

// functionsIn returns the names of the functions and methods of a package, without those of its tests.
func functionsIn(t *testing.T, dir string) (names []string) {
	t.Helper()
	fset := token.NewFileSet()
	for _, file := range parseFiles(t, fset, filepath.Join("../../../..", dir, "*.go")) {
		if strings.HasSuffix(fset.File(file.Pos()).Name(), "_test.go") {
			continue
		}
		for _, decl := range file.Decls {
			if f, ok := decl.(*ast.FuncDecl); ok {
				names = append(names, f.Name.Name)
			}
		}
	}
	return names
}
