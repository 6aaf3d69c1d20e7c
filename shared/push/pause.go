package push

import (
	"sync"
	"time"

	"blindpost/shared/base/backoff"
)

// While a provider keeps failing, the pause grows from firstPause to maxPause.
const (
	firstPause = time.Second
	maxPause   = 5 * time.Minute
)

// Pause is a circuit breaker. It keeps a sender from calling a provider that is failing all
// requests: during a pause, pushes fail at once. The zero value is not paused. It is safe for
// concurrent use.
type Pause struct {
	mu       sync.Mutex
	until    time.Time
	failures int
	failure  Failure
}

// Over returns nil if no pause is in effect. Otherwise it returns the failure that caused the pause.
func (p *Pause) Over(now time.Time) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	wait := p.until.Sub(now)
	if wait <= 0 {
		return nil
	}
	if wait > max(maxPause, p.failure.After) {
		p.until = now // the clock was set back
		return nil
	}
	f := p.failure
	f.After = wait
	return &f
}

// Begin starts a pause of at least f.After, and returns a copy of f whose After covers the pause.
// It does not extend a running pause, so calls that were in flight together count as one failure.
func (p *Pause) Begin(now time.Time, f *Failure) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.until.After(now) {
		p.failures++
		p.failure = *f
		p.until = now.Add(max(f.After, backoff.After(p.failures, firstPause, maxPause)))
	}
	out := *f
	out.After = max(f.After, p.until.Sub(now))
	return &out
}

// End ends the pause and resets the backoff. A sender calls it when the provider has accepted a push.
func (p *Pause) End() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.until = time.Time{}
	p.failures = 0
}
