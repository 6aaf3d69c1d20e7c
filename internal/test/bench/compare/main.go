// Compare prints two results of `blindpost bench --json` side by side, and fails if a figure has
// become worse by more than a tenth, or is missing.
//
//	compare BEFORE.json AFTER.json
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"regexp"
	"slices"
	"text/tabwriter"
)

// tolerance is by what share a figure may become worse.
const tolerance = 0.1

var (
	// conditions say how the figures were measured.
	conditions = []string{"go", "os", "arch", "cpus", "database_in_memory", "short", "measure_s", "message_bytes", "burst", "senders", "askers"}
	// For a rate, more is better. A load follows from a rate and is not checked. Everything else is a cost.
	rate = regexp.MustCompile(`_per_s(_|$)`)
	load = regexp.MustCompile(`_load_|^drain_msgs$`)
)

func main() {
	if err := run(os.Stdout, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "compare:", err)
		os.Exit(1)
	}
}

func run(w io.Writer, files []string) error {
	var results [2]map[string]any
	if len(files) != len(results) {
		return errors.New("usage: compare BEFORE.json AFTER.json")
	}
	for i, name := range files {
		b, err := os.ReadFile(name)
		if err == nil {
			err = json.Unmarshal(b, &results[i])
		}
		if err != nil {
			return fmt.Errorf("failed to read %s: %w", name, err)
		}
	}
	return compare(w, results[0], results[1])
}

func compare(w io.Writer, before, after map[string]any) error {
	all := map[string]any{}
	maps.Copy(all, before)
	maps.Copy(all, after)
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	compared, bad := 0, 0
	for _, k := range slices.Sorted(maps.Keys(all)) {
		was, had := before[k].(float64)
		is, has := after[k].(float64)
		switch {
		case slices.Contains(conditions, k):
			if before[k] != after[k] {
				fmt.Fprintf(t, "%s\t%12v\t%12v\tthe runs differ in this\n", k, before[k], after[k])
			}
		case had && has:
			loss := is - was
			mark := ""
			if rate.MatchString(k) {
				loss = -loss
			}
			compared++
			if loss > tolerance*math.Abs(was) && !load.MatchString(k) {
				bad++
				mark = "  WORSE"
			}
			fmt.Fprintf(t, "%s\t%12.2f\t%12.2f\t%+6.1f %%%s\n", k, was, is, 100*(is-was)/math.Abs(was), mark)
		case had:
			bad++
			fmt.Fprintf(t, "%s\t%12.2f\t\tMISSING\n", k, was)
		case has:
			fmt.Fprintf(t, "%s\t\t%12.2f\tnew\n", k, is)
		}
	}
	switch err := t.Flush(); {
	case compared == 0:
		return errors.New("the results have no figure in common")
	case bad > 0:
		return fmt.Errorf("worse by more than a tenth, or missing: %d", bad)
	default:
		return err
	}
}
