package core

import (
	"fmt"
	"testing"
)

func admitting(ids ...string) *Env {
	env := &Env{}
	env.SetLimits(Limits{Admission: Admission{Admitted: ids}})
	return env
}

func TestAdmittedIDsMatchWhole(t *testing.T) {
	two := []string{"aelos/acme", "aelos/zeta"}
	for _, c := range []struct {
		list []string
		id   string
		want bool
	}{
		{two, "aelos/acme", true},
		{two, "aelos/zeta", true},
		{two, "aelos/acme,aelos/zeta", false},
		{two, "aelos/acm", false},
		{two, "aelos/other", false},
		{[]string{"aelos/other"}, "aelos/other", true},
		{nil, "", false},
	} {
		if got := admitting(c.list...).Allowlisted(c.id); got != c.want {
			t.Errorf("Allowlisted: %q in %q: %v; want %t", c.id, c.list, got, c.want)
		}
	}
}

func skaldID(i int) string { return fmt.Sprintf("skald/%064x", i) }

func admittingMany(n int) *Env {
	ids := make([]string, n)
	for i := range ids {
		ids[i] = skaldID(i)
	}
	return admitting(ids...)
}

func TestLongAdmissionList(t *testing.T) {
	if env := admittingMany(100_000); !env.Allowlisted(skaldID(99_999)) || env.Allowlisted(skaldID(100_000)) {
		t.Error("the last id is not admitted, or the one after it is")
	}
}

func BenchmarkAllowlisted(b *testing.B) {
	for _, n := range []int{10, 100_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			env := admittingMany(n)
			id := skaldID(n)
			for b.Loop() {
				env.Allowlisted(id)
			}
		})
	}
}

func TestZeroLimitsArePrivate(t *testing.T) {
	for _, protocol := range []string{"skald", "agentknock", "aelos"} {
		if mode := (Limits{}).Admission.ModeOf(protocol); AdmitsAnybody(protocol, mode) {
			t.Errorf("ModeOf(%s) = %s, which admits anybody", protocol, mode)
		}
	}
}
