package metrics

import (
	"fmt"
	"slices"
	"strings"
)

// summed lists, for each metric, the labels that Series sums over. The keys of Series must stay
// stable, because the status page and `blindpost admin --json` use them.
var summed = map[string][]string{
	"frames_received_total":      {"dialect"},
	"frames_sent_total":          {"dialect"},
	"frame_bytes_received_total": {"dialect"},
	"frame_bytes_sent_total":     {"dialect"},
	"frame_handling_seconds":     {"dialect", "kind"},
	"job_seconds":                {"kind"},
	"table_operation_seconds":    {"operation"},
}

// Series returns all non-zero values, keyed by series name without the "blindpost_" prefix, as in
// `messages_total{class="stored",outcome="delivered"}`. A histogram has its count, its sum and its
// buckets. Frame counts and latencies are totals over dialects, kinds and operations.
func (m *Metrics) Series() map[string]float64 {
	families, err := m.registry.Gather()
	if err != nil {
		m.log.Warn("some metrics cannot be read", "error", err)
	}
	all := map[string]float64{}
	for _, f := range families {
		name, ours := strings.CutPrefix(f.GetName(), namespace+"_")
		if !ours {
			continue
		}
		for _, x := range f.GetMetric() {
			var labels []string
			for _, l := range x.GetLabel() {
				if !slices.Contains(summed[name], l.GetName()) {
					labels = append(labels, fmt.Sprintf("%s=%q", l.GetName(), l.GetValue()))
				}
			}
			put := func(suffix string, v float64, more ...string) {
				if v != 0 {
					all[seriesName(name+suffix, slices.Concat(labels, more))] += v
				}
			}
			switch {
			case x.GetCounter() != nil:
				put("", x.GetCounter().GetValue())
			case x.GetGauge() != nil:
				if v := x.GetGauge().GetValue(); v < 1e300 { // JSON cannot represent +Inf
					put("", v)
				}
			case x.GetHistogram() != nil:
				h := x.GetHistogram()
				put("_count", float64(h.GetSampleCount()))
				put("_sum", h.GetSampleSum())
				for _, b := range h.GetBucket() {
					put("_bucket", float64(b.GetCumulativeCount()), fmt.Sprintf("le=%q", fmt.Sprint(b.GetUpperBound())))
				}
			}
		}
	}
	return all
}

func seriesName(name string, labels []string) string {
	if len(labels) == 0 {
		return name
	}
	return name + "{" + strings.Join(labels, ",") + "}"
}
