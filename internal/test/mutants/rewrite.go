//go:build unix

package main

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"hash/fnv"
	"regexp"
	"strings"
	"time"
)

// mutant is one small change of the code.
type mutant struct {
	number   int // in this build
	file     string
	line     int
	function string
	change   string
	id       uint64 // in the cache; it changes with the text of the function
	// allowance is the processor time after which no more tests begin for it.
	allowance time.Duration
}

// key names a mutant without its line.
func (m *mutant) key() string { return m.file + " " + m.function + ": " + m.change }

func hash(text string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(text))
	return h.Sum64()
}

// rewriter puts all mutants of a file into its text at once, each behind a switch.
type rewriter struct {
	name string
	file *token.File
	src  []byte
	info *types.Info
	all  *[]*mutant

	fn   *ast.FuncDecl
	seen map[string]int
	// opens and closes hold the text to insert before and after nodes, and commas the operators to
	// replace by a comma when an expression becomes a call. All are keyed by source position.
	opens, closes map[token.Pos]string
	commas        map[token.Pos]token.Token
}

// rewrite returns the new text. Every line keeps its number.
func (r *rewriter) rewrite(f *ast.File) string {
	r.seen = map[string]int{}
	r.commas = map[token.Pos]token.Token{}
	r.opens = map[token.Pos]string{}
	r.closes = map[token.Pos]string{}
	for _, d := range f.Decls {
		r.fn, _ = d.(*ast.FuncDecl)
		if r.fn != nil && r.fn.Body != nil {
			ast.Inspect(r.fn.Body, r.visit)
		}
	}
	if len(r.seen) > 0 {
		r.closes[f.Name.End()] = `; import "blindpost/internal/test/mutants/mutating"`
	}
	var out strings.Builder
	for i := 0; i < len(r.src); i++ {
		at := r.file.Pos(i)
		out.WriteString(r.closes[at] + r.opens[at])
		if op, ok := r.commas[at]; ok {
			out.WriteByte(',')
			i += len(op.String()) - 1
		} else {
			out.WriteByte(r.src[i])
		}
	}
	return out.String()
}

var statement = regexp.MustCompile(`sometimes\.True\((.*?), "[^"]*"\)`)

func (r *rewriter) text(n ast.Node) string {
	text := string(r.src[r.file.Offset(n.Pos()):r.file.Offset(n.End())])
	return statement.ReplaceAllString(strings.Join(strings.Fields(text), " "), "$1")
}

// add registers a mutant at n, and returns the number of its switch.
func (r *rewriter) add(n ast.Node, change string) int {
	m := &mutant{number: len(*r.all) + 1, file: r.name, line: r.file.Line(n.Pos()), function: r.fn.Name.Name, change: change}
	r.seen[m.key()]++
	if r.seen[m.key()] > 1 {
		m.change += fmt.Sprint(" #", r.seen[m.key()])
	}
	m.id = hash(m.key() + r.text(r.fn))
	*r.all = append(*r.all, m)
	return m.number
}

func (r *rewriter) wrap(n ast.Node, before, after string) {
	r.opens[n.Pos()] += before
	r.closes[n.End()] = after + r.closes[n.End()]
}

// flip wraps each boolean expression so that it is negated while the mutant is active.
func (r *rewriter) flip(number int, all ...ast.Expr) {
	for _, e := range all {
		r.wrap(e, "((", fmt.Sprintf(") != mutating.On(%d))", number))
	}
}

// spared matches the calls that get no mutants: logging, make, mutexes (the race detector covers
// those) and panic (the compiler needs it).
var spared = regexp.MustCompile(`^(panic|make)$|(?i:\blog)(\(\))?\.\w+$|\bmu\.R?(Lock|Unlock)$`)

func isSpared(n ast.Node) bool {
	call, ok := n.(*ast.CallExpr)
	return ok && spared.MatchString(types.ExprString(call.Fun))
}

func (r *rewriter) visit(n ast.Node) bool {
	if e, ok := n.(ast.Expr); (ok && r.info.Types[e].Value != nil) || isSpared(n) {
		return false
	}
	switch n := n.(type) {
	case *ast.BlockStmt:
		r.drop(n.List)
	case *ast.CaseClause:
		r.drop(n.Body)
	case *ast.CommClause:
		r.drop(n.Body)
	case *ast.IfStmt:
		if _, ok := n.Cond.(*ast.BinaryExpr); !ok {
			r.flip(r.add(n.Cond, "negate "+r.text(n.Cond)), n.Cond)
		}
	case *ast.BinaryExpr:
		r.binary(n)
	}
	return true
}

// drop adds a mutant that skips the statement for each call, increment, decrement and assignment to a
// field or element.
func (r *rewriter) drop(list []ast.Stmt) {
	for _, s := range list {
		switch s := s.(type) {
		case *ast.IncDecStmt:
		case *ast.ExprStmt:
			if isSpared(s.X) {
				continue
			}
		case *ast.AssignStmt:
			if _, plain := s.Lhs[0].(*ast.Ident); plain {
				continue
			}
		default:
			continue
		}
		r.wrap(s, fmt.Sprintf("if !mutating.On(%d) { ", r.add(s, strings.TrimSpace(fmt.Sprintf("drop %.70s", r.text(s))))), " }")
	}
}

var others = map[token.Token]token.Token{
	token.LAND: token.LOR, token.LOR: token.LAND, token.ADD: token.SUB, token.SUB: token.ADD,
	token.LSS: token.LEQ, token.LEQ: token.LSS, token.GTR: token.GEQ, token.GEQ: token.GTR,
}

// junction swaps && and ||. The mutant may skip the right side, which matters even with the same
// result if that side calls something.
func (r *rewriter) junction(number int, e *ast.BinaryExpr) {
	if strings.Contains(strings.ReplaceAll(r.text(e.Y), "len(", ""), "(") {
		r.flip(number, e, e.X, e.Y) // De Morgan
		return
	}
	r.wrap(e, fmt.Sprintf("mutating.Junction(%d, %t, ", number, e.Op == token.LAND), ")")
	for _, side := range []ast.Expr{e.X, e.Y} {
		r.wrap(side, "((", fmt.Sprintf(") != mutating.Is(%d))", number))
	}
}

func (r *rewriter) binary(e *ast.BinaryExpr) {
	swap := func() int {
		return r.add(e, fmt.Sprintf("%s [%s to %s] %s", r.text(e.X), e.Op, others[e.Op], r.text(e.Y)))
	}
	switch e.Op {
	case token.LAND, token.LOR:
		r.junction(swap(), e)
	case token.EQL, token.NEQ:
		r.flip(r.add(e, "negate "+r.text(e)), e)
	case token.LSS, token.LEQ, token.GTR, token.GEQ:
		r.flip(r.add(e, "negate "+r.text(e)), e)
		tie := 1
		if e.Op == token.LSS || e.Op == token.GEQ {
			tie = -1
		}
		r.wrap(e, fmt.Sprintf("mutating.Compare(%d, %d, ", swap(), tie), fmt.Sprintf(") %s 0", e.Op))
		r.commas[e.OpPos] = e.Op
	case token.ADD, token.SUB:
		if t, ok := r.info.TypeOf(e).Underlying().(*types.Basic); ok && t.Info()&types.IsInteger != 0 {
			r.wrap(e, fmt.Sprintf("mutating.Sum(%d, %t, ", swap(), e.Op == token.ADD), ")")
			r.commas[e.OpPos] = e.Op
		}
	}
}
