// Package recent has a set of bounded size that forgets its oldest members.
package recent

// Set holds at least the last Keep distinct keys that were added, and at most twice as many. It is
// not safe for concurrent use.
type Set[K comparable] struct {
	Keep int

	newer, older map[K]bool
}

// Has reports whether a key was added and is not forgotten yet.
func (s *Set[K]) Has(key K) bool { return s.newer[key] || s.older[key] }

// Add adds a key, or makes it the newest.
func (s *Set[K]) Add(key K) {
	if s.newer == nil || len(s.newer) >= s.Keep {
		s.newer, s.older = map[K]bool{}, s.newer
	}
	s.newer[key] = true
}
