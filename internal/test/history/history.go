package history

import (
	"cmp"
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

// workload is the simulated peers of one protocol, with everything that they have observed.
type workload interface {
	do(Step)
	// victim returns the peer that a peer fault hits.
	victim(Step) *peer
	// waitingFor describes something that a peer still waits for, or returns "".
	waitingFor() string
	// finalActions returns the last actions, which run after all faults have ended.
	finalActions() []func()
	check()
}

// History is one run of a plan. Peers are callbacks that hold one lock and never wait, so that
// all events have one order.
type History struct {
	Plan
	// Counts says how often things happened, to show that the checkers had something to check.
	Counts map[string]int
	// Recovery is the longest time that peers had to wait for progress after the last fault.
	Recovery time.Duration

	relay   Relay
	began   time.Time
	running sync.WaitGroup

	mu           sync.Mutex
	rand         *rand.Rand
	last         moment
	ready        moment // when the workload was set up
	absent       []*peer
	sleepers     []*peer
	faultsEnded  bool
	pushes       int // how many the peers expect
	over         bool
	workload     workload
	sockets      []*socket
	faultPeriods []*faultPeriod
	events       []event
	findings     []Finding
}

type event struct {
	at          moment
	who, format string
	args        []any
}

// Run executes a plan against a relay, and returns the record of what the simulated peers observed. It sets
// the peers up, runs the plan's actions and faults, and then waits for the relay to recover.
func Run(p Plan, r Relay) *History {
	h := &History{Plan: p, Counts: map[string]int{}, relay: r, began: time.Now(), rand: rand.New(rand.NewPCG(p.Seed, 2))}
	defer h.end()
	h.do(func() {
		h.workload = map[string]func(*History) workload{Skald: newNamespace, Agentknock: newKnockWorkload, Aelos: newAelosWorkload}[p.Protocol](h)
	})
	if !h.settle(h.waitingFor) {
		return h
	}
	h.do(func() { h.ready = h.now() })
	h.nemesis()
	h.do(h.endFaults)
	if !h.settle(h.missingPush) {
		return h
	}
	for _, action := range append([]func(){h.wakeSleepers, h.comeBack}, h.workload.finalActions()...) {
		from := time.Now()
		h.do(action)
		if !h.settle(h.waitingFor) {
			break
		}
		h.Recovery = max(h.Recovery, time.Since(from))
	}
	return h
}

// nemesis runs the plan's steps, and returns when the last one is over. The name is Jepsen's for a
// fault injector.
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
				steps.Go(h.beginFault(s))
			case slices.Contains(peerFaults, s.Do):
				h.Counts["mishaps"]++
				h.workload.victim(s).injectFault(s)
			default:
				h.workload.do(s)
			}
		})
		steps.Go(func() { time.Sleep(s.For + time.Millisecond) })
	}
	steps.Wait()
}

func (h *History) endFaults() {
	h.note("nemesis", "rests")
	h.faultsEnded = true
	for _, s := range h.sockets {
		if h.Brief && s.down.dead {
			s.cut()
		}
	}
}

// leave keeps a peer offline until the others have nothing left to wait for.
func (h *History) leave(p *peer) {
	h.absent = append(h.absent, p)
	p.sleep()
}

func (h *History) comeBack() {
	for _, p := range h.absent {
		p.wake()
	}
}

// waitingFor describes something that a peer still waits for, or returns "".
func (h *History) waitingFor() string {
	awaited := cmp.Or(h.workload.waitingFor(), h.missingPush())
	if awaited == "" && h.relay.Pushes() < h.pushes {
		return "a phone that sleeps is not woken"
	}
	return awaited
}

// settle waits until waitingFor returns "". After Patience it records a liveness finding and
// returns false.
func (h *History) settle(waitingFor func() string) bool {
	for from := time.Now(); ; {
		time.Sleep(min(200*time.Millisecond+time.Since(from)/4, 10*time.Second))
		awaited := ""
		late := time.Since(from) > h.Patience()
		h.do(func() {
			awaited = waitingFor()
			if awaited != "" && late {
				h.fail("liveness", "after %v without a fault, %s", h.Patience(), awaited)
			}
		})
		if awaited == "" || late {
			return awaited == ""
		}
	}
}

// wantPush makes settle wait for one more push than before.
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

// do runs f under the history's lock, unless the history has ended.
func (h *History) do(f func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.over {
		f()
	}
}

func (h *History) after(d time.Duration, f func()) { time.AfterFunc(d, func() { h.do(f) }) }

// within runs f after a random delay of less than d.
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
