package config

import (
	"log/slog"
	"testing"
	"time"

	"blindpost/shared/dialect/skald"
	"blindpost/shared/settings"
)

// With these limits admitted computers expire too. The tests of package skald show that.
func limitsOf90Days() skald.Limits {
	l := skald.DefaultLimits()
	l.PairedNamespaceTTL = 90 * 24 * time.Hour
	l.KeepAdmitted = false
	return l
}

func TestALifetimeOf90DaysCanBeSetInEachWay(t *testing.T) {
	for way, read := range map[string]func(*testing.T) (settings.Values, error){
		"file": func(t *testing.T) (settings.Values, error) { return parse(t, "paired-namespace-ttl: 90d\n") },
		"flag": func(t *testing.T) (settings.Values, error) { return parse(t, "", "--paired-namespace-ttl", "2160h") },
		"variable": func(t *testing.T) (settings.Values, error) {
			t.Setenv("BLINDPOST_PAIRED_NAMESPACE_TTL", "90d")
			return parse(t, "")
		},
	} {
		t.Run(way, func(t *testing.T) {
			v, err := read(t)
			if got := skald.LimitsFrom(v); err != nil || got != limitsOf90Days() || got == skald.DefaultLimits() {
				t.Errorf("the limits are %+v (%v), want a lifetime of 90 days that differs from the default", got, err)
			}
		})
	}
}

func TestAReloadSetsAndUnsetsALifetimeAtItsDefault(t *testing.T) {
	var fresh, applied settings.Values
	r := NewReloader(with(t), func() (settings.Values, error) { return fresh, nil }, func(v settings.Values) { applied = v }, slog.New(slog.DiscardHandler))
	for _, step := range []struct {
		lines []string
		want  skald.Limits
	}{
		{[]string{"paired-namespace-ttl=90d"}, limitsOf90Days()},
		{nil, skald.DefaultLimits()},
	} {
		fresh = with(t, step.lines...)
		done := r.Reload(t.Context())
		if len(done.Changed) != 1 || len(done.NeedRestart) > 0 {
			t.Fatalf("Reload with %v = %+v, want one change and no restart", step.lines, done)
		}
		if c := done.Changed[0]; c.From == c.To {
			t.Errorf("Reload with %v reports %+v, want two values that differ", step.lines, c)
		}
		if got := skald.LimitsFrom(applied); got != step.want {
			t.Errorf("after a reload with %v the limits are %+v, want %+v", step.lines, got, step.want)
		}
	}
}
