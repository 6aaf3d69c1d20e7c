package history

import (
	"math/rand/v2"
	"slices"
	"time"
)

// A theme is a recipe for a "narrow" test plan, which repeats a few kinds of actions and faults to provoke one
// race. In a fully random plan those steps seldom coincide, and the next reconnect hides the damage. The
// workloads' do methods, namespace.scenario and peer.injectFault define the names of the steps.
type theme struct {
	name    string
	env     House         // "" means both Memory and Cloud
	steps   []string      // nil draws two user actions, a peer fault and a lasting relay fault
	lasting string        // a fault that lasts from the first step to the last
	during  string        // a fault that begins faultAfter into each step, and lasts for half of it
	first   string        // a user action that runs once, before any fault
	last    string        // a user action that runs once, at the end
	apart   time.Duration // the least time between two steps
	set     func(*Plan)
}

const faultAfter = time.Second

var themes = map[string][]theme{
	Skald: {
		{name: "chance"},
		{name: "evictions", steps: []string{"evict"}, lasting: Hiccups, apart: 8 * time.Second},
		{name: "long lists", env: Cloud, steps: []string{"evict all"}, lasting: Hiccups, apart: 20 * time.Second},
		{name: "redials", env: Memory, steps: []string{"redial", "redial", "overlap", "overlap", "chat"}, lasting: Hiccups, apart: time.Second},
		{name: "late frames", env: Cloud, steps: []string{"chat"}, lasting: Delays, apart: 6 * time.Second},
		{name: "last words", env: Cloud, steps: []string{"look"}, last: "last words", set: func(p *Plan) {
			p.Cap = 200
			p.Ordered = true
		}},
		{name: "failed posts", env: Cloud, steps: []string{"send", "live"}, lasting: FailedPosts},
		{name: "lost ends", env: Cloud, steps: []string{"look"}, last: "leave", lasting: LostEnds},
		{name: "given-up frames", env: Cloud, steps: []string{"send and vanish"}, during: Outage, apart: 2 * time.Minute, set: func(p *Plan) { p.Ordered = true }},
		{name: "sleeping phones", env: Cloud, first: "both leave", steps: []string{"send", "send", "send", "send", Kill, LostAnswers, NoCapacity}, lasting: Throttling},
		{name: "tunnels", steps: []string{"tunnel"}, apart: 4 * time.Minute},
		{name: "second pairings", env: Memory, steps: []string{"pair slowly", "pair unheard"}, apart: 8 * time.Second},
		{name: "crossed lists", env: Cloud, steps: []string{"pair under a list", "pair both"}, lasting: Hiccups, apart: 12 * time.Second},
		{name: "short windows", env: Cloud, steps: []string{"pair just in time"}, lasting: LostAnswers, apart: 8 * time.Second},
		{name: "denials", env: Cloud, steps: []string{"send", "sleep", Throttling}, lasting: FalseGone, set: func(p *Plan) { p.Tidy = true }},
		{name: "expiry", env: Memory, steps: []string{"doze", Clock}, set: func(p *Plan) { p.TTL = 20 * time.Second }},
		{name: "rate", steps: []string{"list", "list", "send", "revoke"}, set: func(p *Plan) { p.Rate = 5 }},
		{name: "abandoned", steps: []string{"send"}, last: "abandon", set: func(p *Plan) { p.Idle = time.Minute }},
	},
	Agentknock: {
		{name: "chance"},
		{name: "crossings", steps: []string{"cross"}, lasting: Hiccups},
		{name: "capacity", steps: []string{"ask", "abort", "sleep"}, set: func(p *Plan) { p.Open = 2 }},
		{name: "wakes", env: Memory, steps: []string{"ask the absent"}, lasting: Clock},
		{name: "rare wakes", env: Memory, steps: []string{"ask the absent"}, lasting: Clock, apart: time.Minute},
		{name: "a sleeping device", env: Cloud, first: "sleep until rung", steps: []string{"ask", "ask", Kill, NoCapacity}, lasting: Throttling, apart: 20 * time.Second},
		{name: "second thoughts", env: Cloud, steps: []string{"waver"}, lasting: Delays, apart: 12 * time.Second},
		{name: "pairing off", steps: []string{"ask"}, last: "pairing off"},
	},
	Aelos: {
		{name: "chance"},
		{name: "one user", steps: []string{"roam", "vanish", "publish"}, apart: 3 * time.Second, set: func(p *Plan) { p.OneUser = true }},
		{name: "one user and the clock", env: Memory, steps: []string{"roam", "ping", Clock}, set: func(p *Plan) { p.OneUser = true }},
		{name: "failed posts", env: Cloud, steps: []string{"redial", "redial", "leave"}, lasting: FailedPosts},
		{name: "denials", env: Cloud, steps: []string{"publish", "publish", Throttling}, lasting: FalseGone},
		{name: "the boat leaves", env: Cloud, steps: []string{"publish", "leave"}, last: "boat leaves", lasting: FailedPosts, set: func(p *Plan) { p.Tidy = true }},
	},
}

// narrow gives a plan the steps of one of its themes.
func (p Plan) narrow(r *rand.Rand) Plan {
	t := oneOf(r, slices.DeleteFunc(slices.Clone(themes[p.Protocol]), func(t theme) bool { return t.env != "" && t.env != p.House }))
	if t.steps == nil {
		t.steps = []string{oneOf(r, userActions[p.Protocol]), oneOf(r, userActions[p.Protocol]), oneOf(r, peerFaults)}
		t.lasting = oneOf(r, faults[p.House])
	}
	p.Theme = t.name
	if t.set != nil {
		t.set(&p)
	}
	var at time.Duration
	add := func(do string, lasts time.Duration) {
		p.Steps = append(p.Steps, Step{At: at, For: lasts, Do: do, Who: r.IntN(60), N: r.IntN(840)})
		if t.during != "" {
			p.Steps = append(p.Steps, Step{At: at + faultAfter, For: lasts / 2, Do: t.during, N: r.IntN(840)})
		}
		at += t.apart + between(r, 20*time.Millisecond, 3*time.Second)
	}
	if t.first != "" {
		add(t.first, 0)
		at += 2 * leaveTime
	}
	lasting := len(p.Steps)
	if t.lasting != "" {
		add(t.lasting, 0)
	}
	// Add 4 to 15 steps, but stop after 90 s once there are two.
	for i, count := 0, 4+r.IntN(12); i < count && (i < 2 || at < 90*time.Second); i++ {
		add(oneOf(r, t.steps), t.apart+between(r, 200*time.Millisecond, 10*time.Second))
	}
	at += 3 * time.Second
	if t.last != "" {
		add(t.last, 3*time.Minute)
	}
	if t.lasting != "" {
		p.Steps[lasting].For = at - p.Steps[lasting].At
	}
	return p
}

func oneOf[T any](r *rand.Rand, all []T) T { return all[r.IntN(len(all))] }
