package bench

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/internal/bench"
)

// benchRow is a line of the table.
type benchRow struct {
	key    bench.Key
	text   string
	format func(float64) string
}

// benchRows are the lines of the table, in order. A line whose number was not measured
// is left out.
func benchRows(c bench.Config, r bench.Report) []benchRow {
	latency := func(k bench.LiveKeys, what string) string {
		return fmt.Sprintf("  latency at %s/s, %s", terminal.Commas(r[k.LatencyRate]), what)
	}
	live := func(pairs int, k bench.LiveKeys) []benchRow {
		return []benchRow{
			{k.Rate, fmt.Sprintf("live messages/s, %s pairs", terminal.Commas(float64(pairs))), terminal.Commas},
			{k.CPU, "  relay CPU time for each", benchMicros},
			{k.P50, latency(k, "median"), benchMillis},
			{k.P99, latency(k, "p99"), benchMillis},
			{k.Most, latency(k, "longest"), benchMillis},
		}
	}
	snapshots := func(size int) string {
		return fmt.Sprintf("Aelos snapshots/s of one boat, %s bytes, each to %d viewers", terminal.Commas(float64(size)), c.Viewers)
	}
	idle := fmt.Sprintf("bytes per idle connection, %s of them, ", terminal.Commas(float64(c.Idle)))
	rows := append(live(c.FewPairs, bench.LiveFew), live(c.ManyPairs, bench.LiveMany)...)
	rows = append(rows, []benchRow{
		{bench.StoredRate, fmt.Sprintf("stored messages/s, durable, to %s clients offline", terminal.Commas(float64(c.Senders))), terminal.Commas},
		{bench.StoredCPU, "  relay CPU time for each", benchMicros},
		{bench.DrainRate, fmt.Sprintf("drained messages/s, %s of them, confirmed", terminal.Commas(r[bench.DrainMessages])), terminal.Commas},
		{bench.DrainCPU, "  relay CPU time for each", benchMicros},
		{bench.Exchanges.Rate, fmt.Sprintf("Agentknock exchanges/s, complete and durable, from %s clients", terminal.Commas(float64(c.Askers))), terminal.Commas},
		{bench.Exchanges.CPU, "  relay CPU time for each", benchMicros},
		{bench.Exchanges.P50, latency(bench.Exchanges, "median"), benchMillis},
		{bench.Exchanges.P99, latency(bench.Exchanges, "p99"), benchMillis},
		{bench.Exchanges.Most, latency(bench.Exchanges, "longest"), benchMillis},
		{bench.ExchangesHalf.P50, latency(bench.ExchangesHalf, "half load, median"), benchMillis},
		{bench.ExchangesHalf.P99, latency(bench.ExchangesHalf, "half load, p99"), benchMillis},
		{bench.AelosSmall.Rate, snapshots(c.SmallSnapshot), terminal.Commas},
		{bench.AelosSmall.CPU, "  relay CPU time per copy", benchMicros},
		{bench.AelosLarge.Rate, snapshots(c.LargeSnapshot), terminal.Commas},
		{bench.AelosLarge.CPU, "  relay CPU time per copy", benchMicros},
		{bench.AelosFleet.CPU, fmt.Sprintf("Aelos, %s boats with a viewer each, once a second: relay's share of one CPU", terminal.Commas(float64(c.Boats))), benchPercent},
		{bench.AelosFleet.P50, "  latency, median", benchMillis},
		{bench.AelosFleet.P99, "  latency, p99", benchMillis},
		{bench.AelosFleet.Most, "  latency, longest", benchMillis},
		{bench.PipeRate, "pipe, MiB/s", terminal.Commas},
		{bench.PipeCPU, "  relay CPU time per MiB", benchMicros},
		{bench.ProxyRate, "  MiB/s of a bare TLS proxy in the generator", terminal.Commas},
		{bench.PipesRate, fmt.Sprintf("  MiB/s of %s busy pipes together", terminal.Commas(float64(c.Pipes))), terminal.Commas},
		{bench.PipeAlone, "  latency of live messages, 500/s, without pipes, p99", benchMillis},
		{bench.PipeOthers.P50, "  latency of live messages beside them, median", benchMillis},
		{bench.PipeOthers.P99, "  p99", benchMillis},
		{bench.PipeOthers.Most, "  longest", benchMillis},
		{bench.AuthPlain.Rate, "connections + authentications/s, without TLS", terminal.Commas},
		{bench.AuthPlain.CPU, "  relay CPU time for each", benchMicros},
		{bench.AuthTLS.Rate, "connections + authentications/s, TLS", terminal.Commas},
		{bench.AuthTLS.CPU, "  relay CPU time for each", benchMicros},
		{bench.AuthResumed.Rate, "connections + authentications/s, TLS resumed", terminal.Commas},
		{bench.AuthResumed.CPU, "  relay CPU time for each", benchMicros},
		{bench.IdlePlain.Resident, idle + "behind a TLS proxy", terminal.Commas},
		{bench.IdlePlain.Anonymous, "  without mapped files", terminal.Commas},
		{bench.IdleTLS.Resident, idle + "TLS terminated", terminal.Commas},
		{bench.IdleTLS.Anonymous, "  without mapped files", terminal.Commas},
	}...)
	return append(rows, scaleRows(c, r)...)
}

// scaleRows are the lines about many connections and large databases.
func scaleRows(c bench.Config, r bench.Report) []benchRow {
	count := func(n int) string { return terminal.Commas(float64(n)) }
	ratio := func(k bench.ScaleKeys, what string) benchRow {
		text := fmt.Sprintf("  %s: %s against %s us", what, terminal.Commas(r[k.Many]), terminal.Commas(r[k.Few]))
		return benchRow{k.Ratio, text, func(v float64) string { return fmt.Sprintf("%.2f times", v) }}
	}
	restarted := c.Households * c.RestartTimes
	return []benchRow{
		{bench.Wave.P50, fmt.Sprintf("%s idle connections, then %s send at once: median wait", count(c.Silent), count(c.Speakers)), benchMillis},
		{bench.Wave.Most, "  longest", benchMillis},
		{bench.RestartTime, fmt.Sprintf("first AuthOk after kill -9, %s members online, %s messages", count(2*restarted), count(bench.RestartWaiting*restarted)), benchMillis},
		{bench.RestartCPU, "  relay CPU time until then", benchMillis},
		{bench.ScaleStart, fmt.Sprintf("%s namespaces (against %s), without TLS: start", count(c.Households*c.ScaleTimes), count(c.Households)), benchMillis},
		{bench.ScaleMemory, "  bytes of memory after it, without mapped files", terminal.Commas},
		ratio(bench.ScaleConnect, "a connect"),
		ratio(bench.ScaleStore, "a store"),
		ratio(bench.ScaleRush, "processor time for both, many at a time"),
		ratio(bench.ScaleSweep, "sweep of a due namespace that stays"),
		ratio(bench.ScaleExpiry, "sweep of one that has expired"),
		ratio(bench.ScaleUpkeep, "other maintenance, per minute"),
	}
}

// printBenchTable prints the table for people.
func printBenchTable(w io.Writer, m benchMachine, c bench.Config, r bench.Report) error {
	var b strings.Builder
	fmt.Fprintf(&b, "Blindpost %s, %s, %s/%s, %d processors, %s\n", m.Version, m.Go, m.OS, m.Arch, m.CPUs, m.Date)
	fmt.Fprintf(&b, "Each part has a relay of its own, in another process, over loopback, with TLS unless\n"+
		"stated otherwise, and without limits; the load generator shares the processors.\n"+
		"Live and stored messages have %d bytes of ciphertext. Latency is counted from when a\n"+
		"message was due; messages are due at random times, %d of one pair at once, at %.0f %% of the\n"+
		"throughput, but at no more than %s/s. The agents that authenticate are known to the\n"+
		"relay; each idle agent has a namespace of its own.\n"+
		"An Agentknock exchange is three messages of that size, each stored, acknowledged,\n"+
		"delivered, and acknowledged again. What Aelos boats publish is encrypted for each viewer\n"+
		"and decrypted there, both in the load generator.\n", c.MessageBytes, c.Burst, c.LatencyShare*100, terminal.Commas(c.LatencyRate))
	if m.InMemory {
		fmt.Fprint(&b, "The database was in memory: the \"durable\" results include no disk writes. Use --dir.\n")
	}
	b.WriteByte('\n')
	t := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	for _, row := range benchRows(c, r) {
		v, ok := r[row.key]
		if !ok {
			continue
		}
		fmt.Fprintf(t, "%s\t%14s%s\n", row.text, row.format(v), goalText(row, v))
	}
	if err := t.Flush(); err != nil {
		return fmt.Errorf("failed to print the table: %w", err)
	}
	if _, err := io.WriteString(w, b.String()); err != nil {
		return fmt.Errorf("failed to print the table: %w", err)
	}
	return nil
}

// goalText compares a number with its goal, if it has one.
func goalText(row benchRow, v float64) string {
	g, ok := bench.Goals[row.key]
	if !ok {
		return ""
	}
	word := "met"
	than := "least"
	if !g.Met(v) {
		word = "MISSED"
	}
	if g.Most {
		than = "most"
	}
	return fmt.Sprintf("  goal: at %s %s: %s", than, strings.TrimSpace(row.format(g.Value)), word)
}

func benchMillis(v float64) string  { return fmt.Sprintf("%.2f ms", v) }
func benchPercent(v float64) string { return fmt.Sprintf("%.1f %%", v) }
func benchMicros(v float64) string  { return fmt.Sprintf("%.1f us", v) }
