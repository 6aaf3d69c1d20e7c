package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"blindpost/internal/bench"
)

// compare fails if a figure is missing or more than 10 % worse. ends is the expected end of its
// output.
func TestMarks(t *testing.T) {
	for _, c := range []struct {
		key, before, after, ends string
		fails                    bool
	}{
		{"auth_per_s", "100", "90", "-10.0 %", false},
		{"auth_per_s", "100", "89", "WORSE", true},
		{"auth_relay_cpu_us", "100", "110", "+10.0 %", false},
		{"auth_relay_cpu_us", "100", "111", "WORSE", true},
		{"idle_bytes_tls", "0", "1", "WORSE", true},
		{"drain_msgs", "100", "200", "%", false},
		{"live_latency_load_msgs_per_s_64", "100", "50", "%", false},
		{"wave_max_ms", "100", "null", "MISSING", true},
		{"wave_max_ms", "null", "100", "new", false},
		{"cpus", "2", "8", "differ in this", false},
		{"wave_max_ms", "100", "no JSON", "", true},
	} {
		var files []string
		for i, v := range []string{c.before, c.after} {
			files = append(files, filepath.Join(t.TempDir(), "result.json"))
			if err := os.WriteFile(files[i], fmt.Appendf(nil, `{"a_ms": 1, "version": "v%d", %q: %s}`, i, c.key, v), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		var out strings.Builder
		if err := run(&out, files); (err != nil) != c.fails || !strings.HasSuffix(strings.TrimSpace(out.String()), c.ends) {
			t.Errorf("want %+v, but run returned %v and printed\n%s", c, err, &out)
		}
	}
	if compare(io.Discard, nil, nil) == nil {
		t.Error("compare of two empty results succeeded, want an error")
	}
}

// compare infers from a figure's name whether more is better. That must agree with bench.Goals.
func TestDirectionsAreThoseOfTheGoals(t *testing.T) {
	for k, g := range bench.Goals {
		less, more := map[string]any{string(k): 1.0}, map[string]any{string(k): 2.0}
		if (compare(io.Discard, less, more) != nil) != g.Most || (compare(io.Discard, more, less) == nil) != g.Most {
			t.Errorf("compare and the goal disagree on whether more of %s is better", k)
		}
	}
}
