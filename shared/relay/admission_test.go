package relay

import (
	"fmt"
	"strings"
	"testing"
)

func TestAdmittedIDsMatchWhole(t *testing.T) {
	two, other := Admission{Admitted: "aelos/acme,aelos/zeta"}, Admission{Admitted: "aelos/other"}
	for _, c := range []struct {
		list Admission
		id   string
		want bool
	}{
		{two, "aelos/acme", true},
		{two, "aelos/zeta", true},
		{two, "aelos/acme,aelos/zeta", false},
		{two, "aelos/acm", false},
		{two, "aelos/other", false},
		{other, "aelos/other", true},
		{other, "aelos/acme", false},
		{Admission{}, "", false},
	} {
		if got := c.list.names(c.id); got != c.want {
			t.Errorf("%q in %q: %v", c.id, c.list.Admitted, got)
		}
	}
}

func admissionOf(n int) Admission {
	ids := make([]string, n)
	for i := range ids {
		ids[i] = fmt.Sprintf("skald/%064x", i)
	}
	return Admission{Admitted: strings.Join(ids, ",")}
}

func TestLongAdmissionListIsIndexedOnce(t *testing.T) {
	a, last := admissionOf(100_000), fmt.Sprintf("skald/%064x", 99_999)
	var index admittedIndex
	if !index.contains(a.Admitted, last) {
		t.Error("the last id is not admitted")
	}
	built := index.last.Load()
	if index.contains(a.Admitted, "skald/unknown") || index.last.Load() != built {
		t.Error("an unknown id is admitted, or the list was indexed again")
	}
}

func BenchmarkAdmitted(b *testing.B) {
	for _, n := range []int{10, 100_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			a, id := admissionOf(n), fmt.Sprintf("skald/%064x", n)
			a.names(id)
			for b.Loop() {
				a.names(id)
			}
		})
	}
}
