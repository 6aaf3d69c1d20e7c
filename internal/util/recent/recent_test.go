package recent

import "testing"

func TestSetKeepsTheLastKeys(t *testing.T) {
	s := Set[int]{Keep: 5}
	for last := range 30 {
		s.Add(last)
		for key := range 30 {
			age := last - key
			if has := s.Has(key); (has && (age < 0 || age >= 10)) || (!has && age >= 0 && age < 5) {
				t.Errorf("after %d, Has(%d) is %v, want true for the last 5 keys, and false outside the last 10", last, key, has)
			}
		}
	}
}
