package memo

import (
	"strconv"
	"testing"
)

func TestMapIsBounded(t *testing.T) {
	var m Map[int]
	for i := range defaultMax + 100 {
		key := strconv.Itoa(i)
		m.Put(key, i)
		m.Change(key, func(n *int) { *n++ })
		if got := m.Get(key); got != i+1 || len(m.of) != min(i+1, defaultMax) {
			t.Fatalf("Get(%d) = %d with %d entries, want %d with %d", i, got, len(m.of), i+1, min(i+1, defaultMax))
		}
	}
}

func TestDeleteAndMax(t *testing.T) {
	m := Map[int]{Max: 2}
	for i, key := range []string{"a", "b", "c"} {
		m.Put(key, i+1)
	}
	if len(m.of) != 2 || m.Delete("c") != 3 || m.Delete("c") != 0 || len(m.of) != 1 {
		t.Errorf("the map holds %v, want two entries before Delete(c) and one after it", m.of)
	}
}
