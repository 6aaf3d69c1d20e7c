package apns

import (
	"crypto/sha256"
	"sync"
	"time"
)

// suspension is how long a token gets no pushes after both environments have rejected it.
const suspension = 24 * time.Hour

// maxRoutes limits the size of a routeCache. A full cache is cleared, and its routes are learned again.
const maxRoutes = 10_000

// routeCache remembers what to do with the tokens that the first environment rejected. It is safe
// for concurrent use.
type routeCache struct {
	mu        sync.Mutex
	tokens    map[[sha256.Size]byte]route
	moved     int
	suspended int
}

type route struct {
	env   Environment
	until time.Time // the end of the suspension, or the zero time if env accepts the token
}

func newRouteCache() *routeCache { return &routeCache{tokens: make(map[[sha256.Size]byte]route)} }

// find returns the environment to use for a token, which by default is first. If the token has been
// suspended, it also returns the end of the suspension.
func (p *routeCache) find(token string, first Environment) (Environment, time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	at, ok := p.tokens[sha256.Sum256([]byte(token))]
	if !ok || !at.until.IsZero() {
		return first, at.until
	}
	return at.env, time.Time{}
}

// remember records that env accepts a token, and returns the number of such calls so far.
func (p *routeCache) remember(token string, env Environment) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.put(token, route{env: env})
	p.moved++
	return p.moved
}

// suspend records that both environments reject a token, and returns the number of such calls so far.
func (p *routeCache) suspend(token string, until time.Time) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.put(token, route{until: until})
	p.suspended++
	return p.suspended
}

func (p *routeCache) put(token string, at route) {
	if len(p.tokens) >= maxRoutes {
		clear(p.tokens)
	}
	p.tokens[sha256.Sum256([]byte(token))] = at
}
