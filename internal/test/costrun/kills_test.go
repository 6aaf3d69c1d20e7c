package costrun

import (
	"math/rand/v2"
	"sync"

	"blindpost/internal/test/emulator/inprocess"
)

// step is a point at which the simulation may kill a Lambda process: before a request to AWS, or before it returns.
type step string

const (
	stepRead        step = "a read"
	stepWrite       step = "a write"
	stepTransaction step = "a transaction"
	stepPost        step = "a post"
	stepJob         step = "a job"
	stepReturn      step = "its return"
	stepOther       step = "another request"
)

// killer kills processes before a step, by chance. The zero value kills none.
type killer struct {
	mu     sync.Mutex
	random *rand.Rand
	chance float64
	kills  map[step]int
}

func (k *killer) start(seed uint64, chance float64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.random = rand.New(rand.NewPCG(seed, 0))
	k.chance = chance
	k.kills = map[step]int{}
}

func (k *killer) stop() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.chance = 0
}

func (k *killer) killedBefore(s step) int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.kills[s]
}

// maybeKill may kill a process before a step, and reports whether it has.
func (k *killer) maybeKill(p *inprocess.Process, before step) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.chance == 0 || k.random.Float64() >= k.chance {
		return false
	}
	p.Kill()
	k.kills[before]++
	return true
}
