//go:build unix

package main

import (
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
)

const reasonsFile = "internal/test/mutants/survivors.txt"

// strictPackages are the folders under shared in which each mutant that no test catches must be justified in reasonsFile.
var strictPackages = []string{
	"relay/admission", "relay/core", "relay/limit", "relay/mailbox", "relay/quota", "relay/retry", "relay/trail", "relay/wake",
}

func (m *mutant) strict() bool { return slices.Contains(strictPackages, path.Dir(m.file)) }

// readReasons maps the names of mutants to the indented sentence below them.
func readReasons(text string) (map[string]string, error) {
	reasons := map[string]string{}
	for block := range strings.SplitSeq(strings.TrimSpace(text), "\n\n") {
		if strings.HasPrefix(block, "#") {
			continue
		}
		keys, reason, _ := strings.Cut(block, "\n\t")
		for key := range strings.SplitSeq(keys, "\n") {
			if !strings.HasSuffix(reason, ".") || reasons[key] != "" {
				return nil, fmt.Errorf("%s needs exactly one reason for %s", reasonsFile, key)
			}
			reasons[key] = reason
		}
	}
	return reasons, nil
}

// report prints the mutants that no test has caught, by file, and the totals of each package. It
// returns a message for stale or missing entries in reasonsFile.
func (h *campaign) report(w io.Writer, all, chosen []*mutant, reasons map[string]string) (faults []string) {
	sums := map[string]map[string]int{}
	file := ""
	unlisted := 0
	for _, m := range chosen {
		pkg := path.Dir(m.file)
		reason := reasons[m.key()]
		killer := h.killer(m)
		if sums[pkg] == nil {
			sums[pkg] = map[string]int{}
		}
		sums[pkg]["mutants"]++
		if killer != nil {
			sums[pkg]["killed"]++
			if reason != "" {
				faults = append(faults, fmt.Sprintf("%s kills a listed survivor: %s", killer.name, m.key()))
			}
			continue
		}
		state := "survived"
		tests := len(h.reaching[m.id])
		untried := len(h.untried(m))
		switch {
		case reason != "":
			state = "harmless"
		case tests == 0:
			state = "unreached"
		case untried > 0 && h.Verdicts[m.id].Spent >= m.allowance:
			state = "capped"
		case untried > 0:
			state = "unfinished"
		}
		sums[pkg][state]++
		if reason == "" && m.strict() {
			state = strings.ToUpper(state)
			unlisted++
		}
		if m.file != file {
			file = m.file
			fmt.Fprintln(w, file)
		}
		fmt.Fprintf(w, "%5d %-10s %3d/%-3d %s: %s\n", m.line, state, tests-untried, tests, m.function, m.change)
	}
	for _, pkg := range slices.Sorted(maps.Keys(sums)) {
		fmt.Fprintf(w, "%-26s", pkg)
		for _, state := range []string{"mutants", "killed", "harmless", "survived", "unreached", "capped", "unfinished"} {
			fmt.Fprintf(w, " %4d %s", sums[pkg][state], state)
		}
		fmt.Fprintln(w)
	}
	stale := maps.Clone(reasons)
	for _, m := range all {
		delete(stale, m.key())
	}
	for _, key := range slices.Sorted(maps.Keys(stale)) {
		faults = append(faults, "a listed survivor does not exist: "+key)
	}
	if unlisted > 0 {
		faults = append(faults, fmt.Sprintf("%d mutants, in capitals above, need a test or a place in %s", unlisted, reasonsFile))
	}
	return faults
}
