package history

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

// Finding is a broken rule.
type Finding struct {
	Rule, Text string

	model porcupine.Model // with ops, if Porcupine found it
	ops   []porcupine.Operation
}

func (f Finding) String() string { return f.Rule + ": " + f.Text }

// Undecided is the count of checks that Porcupine did not finish in time.
const Undecided = "undecided by Porcupine"

const searchFor = 10 * time.Second

// Check returns the rules that the history violates. Call it once, outside the bubble: its search
// needs a real clock.
func (h *History) Check() []Finding {
	h.workload.check()
	return h.findings
}

// op is something that took effect at one moment between call and done. Its step gives the
// states that can follow a state: none if the answer does not fit that state.
type op[S comparable] struct {
	call, done moment
	text       string
	step       func(S) []S
}

// only is a step with one outcome, or none.
func only[S any](fits bool, s S) []S {
	if fits {
		return []S{s}
	}
	return nil
}

// linearize asks Porcupine, a linearizability checker, for an order of ops that explains all answers. If there
// is none, it records a finding.
func linearize[S comparable](h *History, rule, subject string, first S, ops []op[S]) {
	model := (&porcupine.NondeterministicModel{
		Init: func() []any { return []any{first} },
		Step: func(state, in, _ any) (next []any) {
			for _, s := range in.(op[S]).step(state.(S)) {
				next = append(next, s)
			}
			return next
		},
		DescribeOperation: func(in, _ any) string { return in.(op[S]).text },
	}).ToModel()
	// A repeated answer to the same call says nothing new, and doubles the search.
	type answer struct {
		call moment
		text string
	}
	known := map[answer]bool{}
	ops = slices.DeleteFunc(ops, func(o op[S]) bool {
		again := known[answer{o.call, o.text}]
		known[answer{o.call, o.text}] = true
		return again
	})
	var all []porcupine.Operation
	for _, o := range ops {
		all = append(all, porcupine.Operation{Input: o, Call: int64(o.call), Return: int64(min(o.done, h.last+1))})
	}
	h.Counts["operations: "+rule] += len(all)
	switch porcupine.CheckOperationsTimeout(model, all, searchFor) {
	case porcupine.Unknown:
		h.Counts[Undecided]++
		h.Counts[fmt.Sprintf("undecided: %s of SEED=%d", rule, h.Seed)]++
	case porcupine.Illegal:
		// Blame the earliest answer that the longest valid order leaves out.
		_, info := porcupine.CheckOperationsVerbose(model, all, searchFor)
		var longest []int
		for _, order := range info.PartialLinearizations()[0] {
			if len(order) > len(longest) {
				longest = order
			}
		}
		stuck := op[S]{done: never + 1}
		for i, o := range ops {
			if o.done < stuck.done && !slices.Contains(longest, i) {
				stuck = o
			}
		}
		h.findings = append(h.findings, Finding{rule, fmt.Sprintf("%s: no order explains %q at %v", subject, stuck.text, stuck.done), model, all})
	}
}

// Shrink leaves out steps as long as the plan still fails.
func Shrink(p Plan, fails func(Plan) bool) Plan {
	for n := (len(p.Steps) + 1) / 2; n > 0; n /= 2 {
		for end := len(p.Steps); end > 0; end -= n {
			less := p
			less.Steps = slices.Concat(p.Steps[:max(0, end-n)], p.Steps[end:])
			if fails(less) {
				p = less
			}
		}
	}
	return p
}

// Draw writes a checked history to name.txt, and its first finding as Porcupine's timeline to
// name.html, with a row for each peer.
func (h *History) Draw(name string) error {
	var text strings.Builder
	fmt.Fprintf(&text, "%s in %s, seed %d, theme %q, cap %d, ttl %v, unordered %t\n", h.Protocol, h.House, h.Seed, h.Theme, h.Cap, h.TTL, h.unordered())
	for _, f := range h.findings {
		fmt.Fprintln(&text, f)
	}
	f := h.findings[0]
	notes := []porcupine.Annotation{{Tag: "finding", End: int64(h.last), Description: f.String(), BackgroundColor: "#fbb"}}
	for _, e := range h.events {
		line := fmt.Sprintf(e.format, e.args...)
		fmt.Fprintf(&text, "%9.4f %-10s %s\n", e.at.Seconds(), e.who, line)
		row, _, _ := strings.Cut(e.who, "/")
		notes = append(notes, porcupine.Annotation{Tag: row, Start: int64(e.at), Description: fmt.Sprintf("%.32s", line), Details: e.who + " " + line})
	}
	if f.ops == nil {
		f.model = porcupine.Model{Init: func() any { return 0 }, Step: func(s, _, _ any) (bool, any) { return true, s }}
	}
	slices.SortFunc(f.ops, func(a, b porcupine.Operation) int { return cmp.Compare(a.Call, b.Call) })
	var rows []int64 // until when each is taken
	for i, o := range f.ops {
		row := slices.IndexFunc(rows, func(until int64) bool { return until < o.Call })
		if row < 0 {
			row = len(rows)
			rows = append(rows, 0)
		}
		f.ops[i].ClientId = row
		rows[row] = o.Return
	}
	_, info := porcupine.CheckOperationsVerbose(f.model, f.ops, searchFor)
	info.AddAnnotations(notes)
	return errors.Join(os.WriteFile(name+".txt", []byte(text.String()), 0o644), porcupine.VisualizePath(f.model, info, name+".html"))
}
