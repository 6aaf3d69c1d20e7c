// Package rate counts events against a limit per minute, in fixed windows.
package rate

import (
	"sync"
	"time"
)

// Length is how long a window lasts.
const Length = time.Minute

// Window counts events since its start. It begins with the first event after the previous window has ended.
type Window struct {
	Start time.Time
	N     int64
}

// Take counts n events if that is within the limit, and reports whether it is.
func (w *Window) Take(now time.Time, n, limit int64) bool {
	if w.Over(now) {
		*w = Window{Start: now.Truncate(time.Millisecond)} // the precision with which windows are stored
	}
	if n > limit-w.N {
		return false
	}
	w.N += n
	return true
}

// Over reports whether the window has ended. A clock that is set back ends it too.
func (w Window) Over(now time.Time) bool {
	age := now.Sub(w.Start)
	return age >= Length || age < 0
}

// Left is how long the window still lasts.
func (w Window) Left(now time.Time) time.Duration { return w.Start.Add(Length).Sub(now) }

// Add puts the events of another window into this one. Windows that overlap become one:
// several processes that count the same events begin at different times.
func (w *Window) Add(more Window) {
	switch d := more.Start.Sub(w.Start); {
	case more.N == 0 || d <= -Length: // more has ended
	case d >= Length:
		*w = more
	default:
		if d < 0 {
			w.Start = more.Start
		}
		w.N += more.N
	}
}

// Memory keeps windows in the memory of a process. The zero value is ready for use.
type Memory[K comparable] struct {
	mu    sync.Mutex
	of    map[K]*Window
	swept time.Time
}

// Take counts n events of k if that is within the limit, and reports whether it is. The
// limit 0 lets everything pass.
func (m *Memory[K]) Take(k K, now time.Time, n, limit int64) bool {
	if limit == 0 {
		return true
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sweep(now)
	w := m.of[k]
	if w == nil {
		w = new(Window)
		m.of[k] = w
	}
	return w.Take(now, n, limit)
}

// Left is how long the window of k still lasts, 0 if there is none.
func (m *Memory[K]) Left(k K, now time.Time) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	if w := m.of[k]; w != nil && !w.Over(now) {
		return w.Left(now)
	}
	return 0
}

// Forget deletes the windows of keys that are no longer needed.
func (m *Memory[K]) Forget(keys ...K) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, k := range keys {
		delete(m.of, k)
	}
}

// sweep deletes expired windows once a minute, because Forget is not called for every key.
func (m *Memory[K]) sweep(now time.Time) {
	if since := now.Sub(m.swept); m.of != nil && since < Length && since >= 0 {
		return
	}
	m.swept = now
	if m.of == nil {
		m.of = make(map[K]*Window)
	}
	for k, w := range m.of {
		if w.Over(now) {
			delete(m.of, k)
		}
	}
}
