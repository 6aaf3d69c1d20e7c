package costrun

import (
	"sync"
	"time"

	"blindpost/internal/test/emulator/inprocess"
)

// CPU times at 256 MB. Lambda allots CPU in proportion to memory, but a whole CPU while a process starts.
const (
	rootsTime     = 150 * time.Millisecond // parsing the system's root certificates
	handshakeTime = 25 * time.Millisecond  // TLS, with a service that it has no open connection to
	requestTime   = 3 * time.Millisecond   // signing a request and reading its answer

	smallMemory = 256
	wholeMemory = 1769 // MB that buy a whole processor
	// connectionLife is how long the functions keep an unused connection.
	connectionLife = 50 * time.Second
)

// processor simulates the CPU time of a process's requests. A nil processor takes no time.
type processor struct {
	memory int // MB
	shared bool

	mu       sync.Mutex
	hasRoots bool
	lastUsed map[inprocess.Service]time.Time
	freeAt   time.Time
}

func scaled(d time.Duration, memory int) time.Duration {
	return d * smallMemory / time.Duration(memory)
}

// loadRoots is called while the process starts.
func (p *processor) loadRoots() {
	if p == nil {
		return
	}
	time.Sleep(scaled(rootsTime, wholeMemory))
	p.hasRoots = true
}

func (p *processor) request(to inprocess.Service) {
	if p != nil {
		time.Sleep(p.queue(scaled(p.work(to), p.memory)))
	}
}

// queue returns how long work takes, including the wait for a shared processor.
func (p *processor) queue(work time.Duration) time.Duration {
	if !p.shared {
		return work
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	wait := max(0, time.Until(p.freeAt))
	p.freeAt = time.Now().Add(wait + work)
	return wait + work
}

func (p *processor) work(to inprocess.Service) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	work := requestTime
	if time.Since(p.lastUsed[to]) > connectionLife {
		work += handshakeTime
	}
	if !p.hasRoots {
		work += rootsTime
	}
	p.hasRoots = true
	p.lastUsed[to] = time.Now()
	return work
}
