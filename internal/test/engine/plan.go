package engine

import (
	"cmp"
	"fmt"
	"math/rand/v2"
)

// Mode is how the relay runs.
type Mode int

// The modes, see the package documentation.
const (
	OneProcess Mode = iota
	Functions
)

func (m Mode) String() string {
	if m == Functions {
		return "functions"
	}
	return "one process"
}

// Plan holds the parameters of one simulated run (a "schedule"), which are drawn from its seed.
type Plan struct {
	Mode   Mode
	Steps  int
	Stick  int  // percent: continue with the same handler
	Freeze int  // permille: stall an operation for a while
	Churn  int  // weight of the actions that end connections
	Wait   int  // weight of letting time pass; a high one makes operations slow
	Long   bool // hours or days may pass
	// Jumps says that the relay's clock is set now and then.
	Jumps bool
	// MoreJumps makes those jumps more frequent.
	MoreJumps int
	// Drain is how many stored frames the relay posts before it pauses. 0 means the production default.
	Drain int
	// Loose says that the jobs of a connection come in any order with its frames, as
	// where a front calls the functions without a queue in between.
	Loose bool
	// Pings says that peers ping, which a front of functions answers by itself and counts as
	// activity; Counts says that the front also counts posts as activity.
	Pings, Counts bool
	// Unanswered says that the push provider delivers without answering.
	Unanswered bool
	Faults     Faults
	// Aim restricts faults of operations to one kind of handler (see Task.What), and makes them
	// more frequent there. "" means all handlers.
	Aim string
	// Most is the maximum number of faults in the schedule.
	Most int
	// Dispatch is serial unless the world calls [Engine.DispatchConcurrently].
	Dispatch Dispatch
}

// Faults are probabilities in permille, for each step at which the fault is
// possible.
type Faults struct {
	Crash      int // before the operation
	CrashAfter int // after the operation, before its answer
	Storage    int // an error, nothing done
	Ambiguous  int // an error although done
	Post       int // an error, nothing sent
	PostSent   int // an error although sent
	Slow       int // the front disconnects a slow reader
	Close      int // an error of Close
	Queue      int // Send fails
	Twice      int // a job or a frame is handled twice
	Refuse     int // push provider: token is gone
	Mute       int // percent: a Disconnect never comes
	Deny       int // the front reports an open connection as gone for a while
}

// Harsh is the first of the harsh seeds. Their plans combine the known causes of rare failures:
// clock jumps, open connections reported as gone, stalled handlers, and many faults.
const Harsh = 9_000_000_000_000_000_000

// drawPlan returns the plan of a seed. The second argument of each NewPCG in this file is an arbitrary
// constant that selects an independent random stream, so that a new parameter does not change the others.
func drawPlan(seed uint64) Plan {
	p := drawUsual(seed)
	if seed < Harsh {
		return p
	}
	r := rand.New(rand.NewPCG(seed, 0x6861727368))
	p.Steps = max(p.Steps, 500)
	p.Churn = max(p.Churn, 1)
	p.Most = 6 + r.IntN(7)
	p.Freeze = []int{10, 50, 50}[r.IntN(3)]
	p.Long = r.IntN(3) > 0
	p.Jumps = r.IntN(3) > 0
	p.MoreJumps = r.IntN(3)
	if r.IntN(3) == 0 {
		p.Mode = Functions
		p.Faults.Slow = 0
	}
	if p.Mode == Functions && (!p.Jumps || r.IntN(2) == 0) {
		p.Faults.Deny = 100
		if r.IntN(4) == 0 {
			p.Faults.Queue = 100
		}
	}
	return p
}

// drawUsual adds clock jumps, gateway behaviour and the rarer faults to the base plan.
func drawUsual(seed uint64) Plan {
	p := drawBase(seed)
	drains := rand.New(rand.NewPCG(seed, 0x647261696e))
	if drains.IntN(4) == 0 {
		p.Drain = 1 + drains.IntN(3)
	}
	r := rand.New(rand.NewPCG(seed, 0x636c6f636b))
	p.Jumps = r.IntN(8) == 0
	p.Wait = 1
	if r.IntN(6) == 0 {
		p.Wait = 10
	}
	signs := rand.New(rand.NewPCG(seed, 0x7369676e73))
	p.Pings = signs.IntN(2) == 0
	p.Counts = signs.IntN(2) == 0
	if p.Most == 0 {
		return p
	}
	if p.Mode == OneProcess && r.IntN(6) == 0 {
		p.Faults.Twice = 20 // of jobs
	}
	if own := rand.New(rand.NewPCG(seed, 0x64656e79)); p.Mode == Functions && own.IntN(5) == 0 {
		p.Faults.Deny = 50
	}
	p.Unanswered = rand.New(rand.NewPCG(seed, 0x6c617465)).IntN(12) == 0
	if r.IntN(5) == 0 {
		aims := []string{"disconnect", "disconnect", "connect", "frame", "job", "sweep"}
		p.Aim = aims[r.IntN(len(aims))]
	}
	return p
}

// drawBase draws the mode, the length of the run and the common faults.
func drawBase(seed uint64) Plan {
	r := rand.New(rand.NewPCG(seed, 0x656e67696e65))
	one := func(n int) bool { return r.IntN(n) == 0 }
	pick := func(of ...int) int { return of[r.IntN(len(of))] }
	p := Plan{
		Mode:   Mode(r.IntN(2)),
		Steps:  pick(200, 300, 500, 800),
		Stick:  pick(0, 0, 50, 80, 95),
		Freeze: pick(0, 0, 10, 50),
		Churn:  pick(0, 1, 1, 2, 4),
		Long:   one(3),
	}
	p.Loose = p.Mode == Functions && one(4)
	if one(4) {
		return p // no faults but those of the network
	}
	p.Most = pick(1, 1, 2, 3, 6)
	f := &p.Faults
	often := pick(3, 8, 20)
	kinds := []*int{&f.Crash, &f.CrashAfter, &f.Storage, &f.Post, &f.PostSent, &f.Refuse}
	if p.Mode == Functions {
		kinds = append(kinds, &f.Ambiguous, &f.Close, &f.Queue, &f.Twice)
		f.Mute = pick(0, 30, 100)
	} else {
		kinds = append(kinds, &f.Slow)
	}
	if one(2) { // a single kind, at a higher rate
		*kinds[r.IntN(len(kinds))] = often * 3
		return p
	}
	for _, k := range kinds {
		if one(3) {
			*k = often
		}
	}
	return p
}

func (p Plan) String() string {
	return fmt.Sprintf("%s, %d steps, faults %+v (at most %d, %s), stick %d%%, freeze %d‰, churn %d, wait %d, long %t, loose %t, jumps %t, drain %d, pings %t, counts %t, unanswered %t, dispatch %+v",
		p.Mode, p.Steps, p.Faults, p.Most, cmp.Or(p.Aim, "anywhere"), p.Stick, p.Freeze, p.Churn, p.Wait, p.Long, p.Loose, p.Jumps, p.Drain, p.Pings, p.Counts, p.Unanswered, p.Dispatch)
}
