//go:build unix

package main

import (
	"context"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"text/tabwriter"
	"time"

	"golang.org/x/sync/errgroup"

	"blindpost/internal/bench"
)

// measurement starts a server, loads it and stops it.
type measurement func(context.Context, workspace) (bench.Report, error)

type contender struct {
	name    string
	measure measurement
}

// row is a figure of a measurement.
type row struct {
	key  bench.Key
	text string
}

// comparison is one workload that is run on Blindpost and on its peers, the programs that it is
// compared with.
type comparison struct {
	name  string
	rows  []row
	ours  measurement
	peers []contender
	// idle means that nothing is loaded, so that all measurements can run at the same time.
	idle bool
}

// line is a row for one peer, with a figure of each side for each round.
type line struct {
	row
	peer         string
	ours, theirs []float64
}

// run measures every contender once in each round. It rotates the order, so that a different one goes
// first.
func (c comparison) run(ctx context.Context, p workspace, rounds int, progress io.Writer) ([]line, error) {
	all := append([]contender{{"Blindpost", c.ours}}, c.peers...)
	figures := make([]map[bench.Key][]float64, len(all))
	for i := range figures {
		figures[i] = map[bench.Key][]float64{}
		for _, row := range c.rows {
			figures[i][row.key] = make([]float64, rounds)
		}
	}
	g, ctx := errgroup.WithContext(ctx)
	if !c.idle {
		g.SetLimit(1)
	}
	for round := range rounds {
		for turn := range all {
			g.Go(func() error {
				i := (round + turn) % len(all)
				began := time.Now()
				r, err := all[i].measure(ctx, p)
				if err != nil {
					return fmt.Errorf("failed to measure %s of %s: %w", c.name, all[i].name, err)
				}
				for _, row := range c.rows {
					v := r[row.key]
					if !(v > 0) || math.IsInf(v, 0) {
						return fmt.Errorf("%s has no figure for %q", all[i].name, row.text)
					}
					figures[i][row.key][round] = v
					fmt.Fprintf(progress, "round %d, %s: %s %s (%.1f s)\n", round+1, row.text, all[i].name, figure(v), time.Since(began).Seconds())
				}
				return nil
			})
		}
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	var lines []line
	for _, row := range c.rows {
		for i, peer := range c.peers {
			lines = append(lines, line{row, peer.name, figures[0][row.key], figures[i+1][row.key]})
		}
	}
	return lines, nil
}

// ratios divides within each round: a machine that slows down for a while slows both sides.
func (l line) ratios() []float64 {
	ratios := make([]float64, len(l.ours))
	for i := range ratios {
		ratios[i] = l.ours[i] / l.theirs[i]
	}
	return ratios
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

func figure(v float64) string {
	if v < 100 {
		return strconv.FormatFloat(v, 'f', 1, 64)
	}
	return strconv.FormatFloat(v, 'f', 0, 64)
}

func (l line) verdict() string {
	least, most, ok := l.goal()
	if !ok {
		return ""
	}
	text := fmt.Sprint("at most ", most)
	if least > 0 {
		text = fmt.Sprint("at least ", least)
	}
	if r := median(l.ratios()); r < least || r > most {
		text += ", missed"
	}
	return text
}

func printTable(w io.Writer, lines []line) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "work\tBlindpost\tpeer\t\tratio\tspread\tgoal")
	for _, l := range lines {
		r := l.ratios()
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%.2f\t%.2f to %.2f\t%s\n",
			l.text, figure(median(l.ours)), l.peer, figure(median(l.theirs)), median(r), slices.Min(r), slices.Max(r), l.verdict())
	}
	return t.Flush()
}
