// Package history tests a relay as a black box. Simulated peers of one protocol follow a random
// plan, while faults are injected into their networks and the relay. Checkers then verify the
// history, the record of what the peers observed.
//
// The package follows the specifications and the delivery properties of the design, and imports
// nothing of Blindpost, so that it does not share the relay's mistakes. Package rig starts the
// relays.
package history

import (
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"slices"
	"time"
)

// Relay is all that a history needs of a relay.
type Relay interface {
	// Dial opens a connection that speaks plain HTTP, as from a trusted proxy.
	Dial() (net.Conn, error)
	// Suffer injects a fault into the relay, and returns when the fault is over.
	Suffer(Step)
	// Pushes counts the pushes that were sent so far. A Process has no provider.
	Pushes() int
}

// House is the environment in which the relay runs.
type House string

// The environments. Memory and Cloud run in a testing/synctest bubble.
const (
	Process House = "process" // the binary, over real sockets
	Memory  House = "memory"  // the binary's relay, over pipes
	Cloud   House = "cloud"   // functions behind API Gateway
)

// The protocols.
const (
	Skald      = "skald"
	Agentknock = "agentknock"
	Aelos      = "aelos"
)

// Settings that the relay under test must have.
const (
	Seats       = 3 // viewers of one boat
	AelosSecret = "Qm7xV2pLk9TzR4wYc8NfH3dJs6GbA1eU5oXi0MvK"
)

// PostsFailFor is how long posts to a connection fail once FailedPosts has struck it: longer than
// the adapter retries.
const PostsFailFor = 4 * time.Second

// shortestOutage outlasts five deliveries of a frame, between which lie at most 1, 2, 4 and 8 s.
const shortestOutage = 20 * time.Second

// DispatchJitter is how long API Gateway takes at most to dispatch a frame, unless the plan is Ordered.
const DispatchJitter = 5 * time.Millisecond

// The faults of the relay.
const (
	Kill        = "kill"
	Stop        = "stop"
	Upgrade     = "upgrade"
	Clock       = "clock"
	DiskFull    = "disk full"
	DiskSlow    = "disk slow"
	Duplicates  = "duplicates"
	Delays      = "delays"
	LostAnswers = "lost answers"
	LostEnds    = "lost ends"
	FalseGone   = "false 410"
	Throttling  = "throttling"
	NoCapacity  = "no capacity" // Lambda throttles invocations
	Frozen      = "frozen"
	FailedPosts = "failed posts"
	Outage      = "outage"  // of the table, for longer than the five deliveries after which a frame is given up
	Hiccups     = "hiccups" // a few calls of the table and posts are slow, and other handlers pass them
)

var faults = map[House][]string{
	Process: {Kill, Kill, Stop, Upgrade, Clock, DiskFull, DiskSlow},
	Memory:  {Kill, Kill, Upgrade, Clock, DiskFull, DiskSlow, Hiccups},
	Cloud:   {Kill, Clock, Duplicates, Delays, LostAnswers, LostEnds, FalseGone, Throttling, NoCapacity, Frozen, FailedPosts, Hiccups, Outage},
}

// peerFaults are the faults that hit one peer; see peer.injectFault.
var peerFaults = []string{"sleep", "vanish", "roam", "cut", "hole", "deaf", "stall", "twin", "redial", "overlap"}

// userActions are what the users of a protocol do. The first one is in every plan.
var userActions = map[string][]string{
	Skald:      {"send", "send", "burst", "crowd", "chat", "live", "look", "pair", "race", "close window", "revoke", "sleep until rung"},
	Agentknock: {"ask", "abort", "look", "suspend", "revoke", "pair", "burst", "sleep until rung"},
	Aelos:      {"publish", "command", "rekey", "ping"},
}

// Step is a user action, a peer fault or a relay fault.
type Step struct {
	At, For time.Duration
	Do      string
	Who, N  int // any numbers: each kind of step takes its choices from them
}

func (s Step) String() string {
	return fmt.Sprintf("%s at %v for %v (who %d, n %d)", s.Do, s.At, s.For, s.Who, s.N)
}

// Shift is how far a Clock step sets the clock. The clock jumps back when the step is over.
func (s Step) Shift() time.Duration {
	return []time.Duration{20, -20, 180, -180, 1200, -1200}[s.N%6] * time.Second
}

// Plan is what happens in one history.
type Plan struct {
	Seed     uint64
	House    House
	Protocol string
	Cap      int           // of a mailbox
	TTL      time.Duration // of a stored message
	Theme    string        // of a narrow plan
	Idle     time.Duration // after which a namespace expires
	Rate     int           // of Skald's control frames in a minute; 0: none
	Open     int           // exchanges of a device at most
	OneUser  bool          // all viewers belong to one user
	Tidy     bool          // no connection ends in silence, so nothing has to wait for the sweeper
	Steps    []Step
	// Ordered has API Gateway keep the order of a connection's frames, and refuse none. It is for
	// Skald's published apps: they have no acknowledgements, and lose messages otherwise.
	Ordered bool
	// Brief shortens the peers' backoff, and resets black-holed connections when the faults end.
	Brief bool
}

const week = 7 * 24 * time.Hour

// NewPlan draws a plan. In a bubble, half of the plans are narrow: they follow one theme (see
// themes.go). The others are broad, and leave out about half of the kinds of steps, so that the
// rest coincide more often.
func NewPlan(seed uint64, env House, protocol string) Plan {
	r := rand.New(rand.NewPCG(seed, 1))
	p := Plan{Seed: seed, House: env, Protocol: protocol, Cap: 4 + r.IntN(12), TTL: week, Idle: week, Open: 256}
	p.Ordered = env == Cloud && protocol == Skald && rand.New(rand.NewPCG(seed, 4)).IntN(3) == 0
	if env != Process && r.IntN(2) == 0 {
		return p.narrow(r)
	}
	if r.IntN(100) == 0 {
		p.Cap = 200
	}
	if r.IntN(8) == 0 {
		p.TTL = 20 * time.Second
	}
	some := func(all []string) []string {
		kept := slices.DeleteFunc(slices.Clone(all), func(string) bool { return r.IntN(2) == 0 })
		return append(kept, all[r.IntN(len(all))])
	}
	work := append(some(userActions[protocol]), userActions[protocol][0])
	bad := some(peerFaults)
	kinds := [][]string{work, work, work, bad, bad}
	if env == Process || r.IntN(4) > 0 {
		kinds = append(kinds, some(faults[env]))
	}
	var at time.Duration
	for range 15 + r.IntN(25) {
		at += between(r, 200*time.Microsecond, 10*time.Second)
		from := kinds[r.IntN(len(kinds))]
		s := Step{At: at, For: between(r, 50*time.Millisecond, 40*time.Second), Do: from[r.IntN(len(from))], Who: r.IntN(60), N: r.IntN(840)}
		if s.Do == Stop && s.N%6 == 0 && !p.has(Stop) {
			s.For = 130 * time.Second // longer than every timeout of the protocols
		}
		if s.Do == Outage {
			s.For += shortestOutage
		}
		if s.Do == "sleep" && s.N%40 == 0 && env != Process {
			s.For = 15 * time.Minute
		}
		p.Steps = append(p.Steps, s)
	}
	return p
}

// Briefly returns the same plan compressed into a few seconds.
func (p Plan) Briefly() Plan {
	p.Brief = true
	p.Steps = slices.Clone(p.Steps)
	for i, s := range p.Steps {
		p.Steps[i].At = s.At / 15
		p.Steps[i].For = min(s.For/10, time.Second)
	}
	return p
}

// Calmly is the same plan without the faults of the relay. A finding that remains needs none of them.
func (p Plan) Calmly() Plan {
	p.Steps = slices.DeleteFunc(slices.Clone(p.Steps), func(s Step) bool { return slices.Contains(faults[p.House], s.Do) })
	return p
}

// Patience is the time after the last fault within which every peer must get what it waits for.
func (p Plan) Patience() time.Duration {
	d := 4 * time.Minute // 120 s to notice a silence, 60 s of backoff, and a minute
	if p.House == Cloud && !p.Tidy {
		d = 15 * time.Minute // API Gateway notices a silence after ten
	}
	if p.has(LostEnds) {
		d += 35 * time.Minute // the sweeper looks every half hour
	}
	for _, s := range p.Steps {
		if s.Do == Clock && p.House == Cloud {
			d += s.Shift().Abs() // "early or late, never stuck"
		}
	}
	return d
}

func (p Plan) has(kinds ...string) bool {
	return slices.ContainsFunc(p.Steps, func(s Step) bool { return slices.Contains(kinds, s.Do) })
}

// unordered reports that the front reorders and refuses frames, so Skald's peers acknowledge.
func (p Plan) unordered() bool { return p.House == Cloud && !p.Ordered }

// calm reports whether the plan has no relay faults.
func (p Plan) calm() bool { return p.calmBut("") }

func (p Plan) calmBut(fault string) bool {
	return !slices.ContainsFunc(p.Steps, func(s Step) bool { return s.Do != fault && slices.Contains(faults[p.House], s.Do) })
}

// steady is like calm, but allows clock jumps in Memory, where the relay measures its waits with a
// separate clock.
func (p Plan) steady() bool { return p.calm() || (p.House == Memory && p.calmBut(Clock)) }

// repeats reports that the relay may handle a frame twice, or post twice.
func (p Plan) repeats() bool {
	return p.House == Cloud && p.has(Kill, Duplicates, LostAnswers, Throttling, Frozen, FailedPosts, Outage)
}

// between draws a time. Each order of magnitude is as likely as the others.
func between(r *rand.Rand, least, most time.Duration) time.Duration {
	return time.Duration(float64(least) * math.Pow(float64(most)/float64(least), r.Float64())).Round(time.Microsecond)
}
