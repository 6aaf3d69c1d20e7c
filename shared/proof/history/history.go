package history

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// A moment is the time since the history began. No two events have the same, and none has 0.
type moment = time.Duration

const never moment = math.MaxInt64 / 2

// household is the peers of one protocol, and what they have seen.
type household interface {
	do(Step)
	// victim is the peer that a mishap strikes.
	victim(Step) *peer
	// wish names something that a peer still waits for, or is "".
	wish() string
	// finale are the last deeds, on a relay without faults.
	finale() []func()
	check()
}

// History is one run of a plan. Peers are callbacks that hold one lock and never wait, so that
// all events have one order.
type History struct {
	Plan
	// Counts says how often things happened, to show that the checkers had something to judge.
	Counts map[string]int
	// Recovery is the longest wait for the wishes after the last fault.
	Recovery time.Duration

	relay   Relay
	began   time.Time
	running sync.WaitGroup

	mu       sync.Mutex
	rand     *rand.Rand
	last     moment
	ready    moment // when the household was set up
	absent   []*peer
	resting  bool
	pushes   int // that the peers wish for
	over     bool
	home     household
	sockets  []*socket
	spells   []*spell
	events   []event
	findings []Finding
}

type event struct {
	at          moment
	who, format string
	args        []any
}

// Run lets peers follow a plan.
func Run(p Plan, r Relay) *History {
	h := &History{Plan: p, Counts: map[string]int{}, relay: r, began: time.Now(), rand: rand.New(rand.NewPCG(p.Seed, 2))}
	defer h.end()
	h.do(func() {
		h.home = map[string]func(*History) household{Skald: newNamespace, Agentknock: newKnocks, Aelos: newHarbour}[p.Protocol](h)
	})
	if !h.settle() {
		return h
	}
	h.do(func() { h.ready = h.now() })
	h.nemesis()
	for _, deed := range append([]func(){h.rest, h.comeBack}, h.home.finale()...) {
		from := time.Now()
		if h.do(deed); !h.settle() {
			break
		}
		h.Recovery = max(h.Recovery, time.Since(from))
	}
	return h
}

// nemesis does the steps, and returns when the last one is over.
func (h *History) nemesis() {
	var steps sync.WaitGroup
	from := time.Now()
	for _, s := range h.Steps {
		time.Sleep(s.At - time.Since(from))
		h.do(func() {
			h.note("nemesis", "%v", s)
			switch {
			case slices.Contains(faults[h.House], s.Do):
				h.Counts["fault: "+s.Do]++
				steps.Go(h.suffer(s))
			case slices.Contains(mishaps, s.Do):
				h.Counts["mishaps"]++
				h.home.victim(s).suffer(s)
			default:
				h.home.do(s)
			}
		})
		steps.Go(func() { time.Sleep(s.For + time.Millisecond) })
	}
	steps.Wait()
}

func (h *History) rest() {
	h.note("nemesis", "rests")
	h.resting = true
	for _, s := range h.sockets {
		if h.Brief && s.down.dead {
			s.cut()
		}
	}
}

// leave keeps a peer away until the wishes of the others are fulfilled.
func (h *History) leave(p *peer) {
	h.absent = append(h.absent, p)
	p.sleep()
}

func (h *History) comeBack() {
	for _, p := range h.absent {
		p.wake()
	}
}

// settle waits until no wish is open.
func (h *History) settle() bool {
	for from := time.Now(); ; {
		time.Sleep(min(200*time.Millisecond+time.Since(from)/4, 10*time.Second))
		wish, late := "", time.Since(from) > h.Patience()
		h.do(func() {
			if wish = h.home.wish(); wish == "" && h.relay.Pushes() < h.pushes {
				wish = "a phone that sleeps is not woken"
			}
			if wish != "" && late {
				h.fail("liveness", "after %v without a fault, %s", h.Patience(), wish)
			}
		})
		if wish == "" || late {
			return wish == ""
		}
	}
}

// wantPush wishes for one more push than there were before.
func (h *History) wantPush(before int) {
	if h.House != Process {
		h.pushes = before + 1
	}
}

func (h *History) end() {
	h.do(func() {
		h.over = true
		for _, s := range h.sockets {
			s.release()
		}
	})
	h.running.Wait()
}

func (h *History) do(f func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.over {
		f()
	}
}

func (h *History) after(d time.Duration, f func()) { time.AfterFunc(d, func() { h.do(f) }) }

func (h *History) within(d time.Duration, f func()) {
	h.after(time.Duration(h.rand.Int64N(int64(d))), f)
}

func (h *History) now() moment {
	if !h.over {
		h.last = max(h.last+1, time.Since(h.began))
	}
	return h.last
}

func (h *History) note(who, format string, args ...any) {
	h.events = append(h.events, event{h.now(), who, format, args})
}

func (h *History) fail(rule, format string, args ...any) {
	h.findings = append(h.findings, Finding{Rule: rule, Text: fmt.Sprintf(format, args...)})
}

func (h *History) bytes(n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(h.rand.Uint32())
	}
	return b
}
