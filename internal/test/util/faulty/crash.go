package faulty

import (
	"errors"
	"sync"
)

// ErrDied is the answer to each write of a process that has crashed.
var ErrDied = errors.New("the process has died")

// Crash simulates the death of a process at a write. Its method Around is the hook of a [Table]. The zero value lets
// all writes pass.
type Crash struct {
	mu          sync.Mutex
	left        int // writes until the crash; 0 is never
	takesEffect bool
	dead        bool
}

// At makes the n-th write from now fail, and all later ones until Restart. With takesEffect the n-th write is still
// performed.
func (c *Crash) At(n int, takesEffect bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.left = n
	c.takesEffect = takesEffect
}

// Restart lets all writes pass again, and reports whether the process had died.
func (c *Crash) Restart() (died bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	died = c.dead
	c.left = 0
	c.dead = false
	return died
}

// Around is the hook for Table.Around.
func (c *Crash) Around(s Step, do func() error) error {
	if s.IsRead() {
		return do()
	}
	dead, takesEffect := c.countWrite()
	if !dead {
		return do()
	}
	if takesEffect {
		_ = do() // a dead process does not learn the result
	}
	return ErrDied
}

// countWrite reports whether the process is dead after this write, and if so, whether the write still takes effect.
func (c *Crash) countWrite() (dead, takesEffect bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.left == 0 {
		return c.dead, false
	}
	c.left--
	c.dead = c.left == 0
	return c.dead, c.takesEffect
}
