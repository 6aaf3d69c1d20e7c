package push

import (
	"sync"
	"time"
)

// Seldom limits a recurring log message to once an hour. The zero value is ready to use. It is safe
// for concurrent use.
type Seldom struct {
	mu   sync.Mutex
	last time.Time
}

// Now reports whether the message should be logged now. If so, it starts the next hour.
func (s *Seldom) Now(now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if d := now.Sub(s.last); !s.last.IsZero() && d >= 0 && d < time.Hour {
		return false
	}
	s.last = now
	return true
}

// Told limits log messages to once an hour for each platform and push result. The zero value is
// ready to use. It is safe for concurrent use.
type Told struct {
	mu   sync.Mutex
	last map[outcome]*Seldom
}

type outcome struct {
	platform Platform
	result   string
}

// Now is like [Seldom.Now] for one platform and result.
func (t *Told) Now(p Platform, result string, now time.Time) bool {
	t.mu.Lock()
	o := outcome{p, result}
	s := t.last[o]
	if s == nil {
		if t.last == nil {
			t.last = map[outcome]*Seldom{}
		}
		s = &Seldom{}
		t.last[o] = s
	}
	t.mu.Unlock()
	return s.Now(now)
}
