//go:build unix

// Command mutants does mutation testing: it makes small changes in the core, the protocols and the
// tables, and lists those that no fast test notices. It runs in the root of the repository. See
// internal/test/README.md.
package main

import (
	"flag"
	"log"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"
)

// work holds the binaries and the cache.
var work = must(filepath.Abs("bin/mutants"))

func main() {
	only := flag.String("only", "", "a regular expression for the names of mutants, such as ^relay/mailbox/")
	budget := flag.Duration("time", 4*time.Hour, "the processor time of all tests; the next run goes on from there")
	with := flag.String("tests", "", "a regular expression for the tests to try, such as a new one; no cap holds for them")
	most := flag.Duration("cap", 300*time.Millisecond, "the processor time after which no more tests begin for a mutant")
	mostInCore := flag.Duration("core-cap", allTests, "the same in the core and the mailbox, for a mutant that is not listed as harmless")
	flag.Parse()
	wanted, tried := must(regexp.Compile(*only)), must(regexp.Compile(*with))
	reasons := must(readReasons(string(must(os.ReadFile(reasonsFile)))))

	all, tests := compile()
	h := newCampaign(*budget)
	h.measure(all, tests)
	chosen := slices.DeleteFunc(slices.Clone(all), func(m *mutant) bool { return !wanted.MatchString(m.key()) })
	if len(chosen) == 0 {
		log.Fatal("no mutant has such a name")
	}
	for _, m := range chosen {
		m.allowance = *most
		if m.strict() && reasons[m.key()] == "" {
			m.allowance = *mostInCore
		}
	}
	// Most mutants are caught by a cheap test. So the CPU time for each mutant (depth) starts small
	// and doubles with every pass over all of them.
	for depth := 10 * time.Millisecond; depth < allTests && h.left > 0; depth *= 2 {
		each(h, chosen, func(m *mutant) {
			if *with != "" {
				h.try(m, depth, tried)
			} else {
				h.try(m, min(depth, m.allowance-h.Verdicts[m.id].Spent), tried)
			}
		})
		log.Printf("%v more for each mutant: %v used", depth, (*budget - h.left).Round(time.Second))
	}
	faults := h.report(os.Stdout, all, chosen, reasons)
	for _, fault := range faults {
		log.Print(fault)
	}
	if len(faults) > 0 {
		os.Exit(1)
	}
}

// allTests is more than all fast tests cost together.
const allTests = 10 * time.Minute

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}
