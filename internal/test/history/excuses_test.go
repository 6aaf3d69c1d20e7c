package history

import (
	"testing"
	"time"
)

// An excuse is a known limit of the relay for which the checker tolerates a violation. These tests build small
// histories directly, and verify that each excuse applies only under its own conditions. A letter is a Skald
// message, member 0 is the agent, and plain numbers are times in seconds.

const second = time.Second

// lasting returns a fault that lasts between two times, in seconds. A Clock fault sets the clock 20 s ahead.
func lasting(do string, from, to moment) *faultPeriod {
	return &faultPeriod{Step{Do: do, For: (to - from) * second}, from * second, to * second}
}

// behind is a Clock that is 180 s behind.
func behind(from, to moment) *faultPeriod {
	f := lasting(Clock, from, to)
	f.N = 3
	return f
}

// byHand is a history of the cloud that has ended at second 1000. The agent sends to phone 1.
func byHand(faults ...*faultPeriod) *namespace {
	h := &History{House: Cloud, Ordered: true, Cap: 2, TTL: week, Counts: map[string]int{}, faultPeriods: faults, over: true, last: 1000 * second}
	for _, f := range faults {
		h.Steps = append(h.Steps, f.Step)
	}
	return &namespace{h: h}
}

func (n *namespace) connected(member int, at moment) *session {
	s := &session{socket: &socket{peer: &peer{h: n.h}, dialled: at * second}, me: member, call: at * second, done: at*second + 1, verdict: "ok"}
	n.sessions = append(n.sessions, s)
	return s
}

func (n *namespace) sent(on *session, at moment) *letter {
	l := &letter{question: &question{on: on, to: 1, count: 1, call: at * second, done: at*second + 1}, n: len(n.letters)}
	n.letters = append(n.letters, l)
	return l
}

// A full mailbox excuses the loss of a posted letter only if accepted letters filled it before the phone
// reconnected.
func TestMailboxIsFullOnlyBeforeTheReconnect(t *testing.T) {
	for name, c := range map[string]struct {
		at       moment // of the letter that needs the place
		refusals []string
		want     string
	}{
		"in time":             {20, nil, fullMailbox},
		"refused":             {20, []string{"queue_full"}, ""},
		"after the reconnect": {40, nil, ""},
	} {
		n := byHand()
		agent, phone := n.connected(0, 1), n.connected(1, 1)
		lost := n.sent(agent, 10)
		lost.posts = []post{{phone.socket, 11 * second}}
		n.sent(agent, 12)
		n.sent(agent, c.at).refusals = c.refusals
		n.connected(1, 30)
		if got := n.deliveryExcuse(lost); got != c.want {
			t.Errorf("%s: the excuse is %q, want %q", name, got, c.want)
		}
	}
}

// A clock jump excuses a lost post only if it can have made the recipient look active after that post.
func TestClockExcusesOnlyPostsNearItsJumps(t *testing.T) {
	for name, c := range map[string]struct {
		clock   *faultPeriod
		excused bool
	}{
		"ahead at the post":         {lasting(Clock, 499, 900), true},
		"ahead at a later post":     {lasting(Clock, 549, 900), true},
		"back, and not made up for": {behind(400, 900), true},
		"back, and made up for":     {behind(200, 900), false},
		"ahead long before":         {lasting(Clock, 400, 900), false},
		"before the connection":     {behind(10, 90), false},
		"long after the last post":  {behind(600, 900), false},
	} {
		phone := byHand(c.clock).connected(1, 100)
		phone.posted = 550 * second
		if got := (post{phone.socket, 500 * second}).followedByActivity(); got != c.excused {
			t.Errorf("%s: outlived = %v, want %v", name, got, c.excused)
		}
	}
}

// A letter may be overtaken only if a fault delayed it, or expired it temporarily, while it was under way.
func TestOvertakingNeedsAFaultAtThatTime(t *testing.T) {
	for name, c := range map[string]struct {
		fault   *faultPeriod
		ttl     time.Duration
		excused bool
	}{
		"killed meanwhile":         {lasting(Kill, 99, 101), week, true},
		"killed before":            {lasting(Kill, 10, 99), week, false},
		"killed afterwards":        {lasting(Kill, 111, 200), week, false},
		"posts still fail":         {lasting(FailedPosts, 10, 98), week, true},
		"frozen before":            {lasting(Frozen, 10, 99), week, false},
		"duplicates":               {lasting(Duplicates, 10, 200), week, false},
		"expired, and back":        {lasting(Clock, 105, 115), 20 * second, true},
		"too young to expire":      {lasting(Clock, 105, 115), 60 * second, false},
		"expired, and not back":    {lasting(Clock, 105, 200), 20 * second, false},
		"the clock was set before": {lasting(Clock, 10, 90), 20 * second, false},
	} {
		n := byHand(c.fault)
		n.h.TTL = c.ttl
		old := n.connected(0, 1)
		next := n.connected(0, 101)
		phone := n.connected(1, 1)
		next.peer = old.peer
		first, later := n.sent(old, 100), n.sent(next, 102)
		first.done = never
		first.arrivals = []arrival{{phone, 120 * second}}
		later.posts = []post{{phone.socket, 109 * second}}
		later.arrivals = []arrival{{phone, 110 * second}}
		n.checkOrder(first)
		if (len(n.h.findings) == 0) != c.excused {
			t.Errorf("%s: checkOrder found %v, want excused = %t", name, n.h.findings, c.excused)
		}
	}
}

// A mailbox may exceed its cap of 2 only by letters that had expired before the clock was set back.
func TestCapIsPassedOnlyByWhatCameBack(t *testing.T) {
	for young, findings := range map[int]int{2: 0, 3: 1} {
		n := byHand(behind(60, 900))
		n.h.TTL = 20 * second
		agent, phone := n.connected(0, 1), n.connected(1, 70)
		last := n.sent(agent, 10)
		for range young {
			last = n.sent(agent, 50)
		}
		for _, l := range n.letters {
			l.posts = []post{{phone.socket, 71 * second}}
		}
		n.checkCap(last)
		if len(n.h.findings) != findings {
			t.Errorf("one old letter and %d young ones: %v, want %d findings", young, n.h.findings, findings)
		}
	}
}

// A receipt may precede its ack only if API Gateway may have wrongly reported that very connection as gone.
func TestEarlyReceiptNeedsADenialOfItsConnection(t *testing.T) {
	for until, findings := range map[moment]int{101: 0, 99: 1} {
		n := byHand(lasting(FalseGone, 10, until))
		s := n.connected(1, 100).socket
		e := &exchange{peer: s.peer, socketLogs: map[*socket]*socketLog{s: {sent: [3]moment{100 * second}}}, payloads: [3][]string{{"a"}}}
		e.observe(s, knockFrame{Type: "receipt", Kind: "request"})
		if len(n.h.findings) != findings {
			t.Errorf("false 410 until second %d: %v, want %d findings", until, n.h.findings, findings)
		}
	}
}

// A live letter may reach a later connection only if it was handled twice and the clock went back meanwhile.
func TestKeptLiveLetterNeedsARepeatAndAClockThatIsSetBack(t *testing.T) {
	duplicates := lasting(Duplicates, 5, 15)
	for name, c := range map[string]struct {
		faults   []*faultPeriod
		findings int
	}{
		"both":             {[]*faultPeriod{duplicates, behind(11, 50)}, 0},
		"no jump":          {[]*faultPeriod{duplicates}, 1},
		"a jump ahead":     {[]*faultPeriod{duplicates, lasting(Clock, 11, 50)}, 1},
		"an earlier jump":  {[]*faultPeriod{duplicates, behind(9, 50)}, 1},
		"a later jump":     {[]*faultPeriod{duplicates, behind(14, 50)}, 1},
		"no repeat by now": {[]*faultPeriod{lasting(Duplicates, 1, 9), behind(11, 50)}, 1},
	} {
		n := byHand(c.faults...)
		n.h.Ordered = false
		l := n.sent(n.connected(0, 1), 10)
		l.live = true
		n.checkPost(l, post{n.connected(1, 12).socket, 13 * second}, nil)
		if len(n.h.findings) != c.findings {
			t.Errorf("%s: checkPost found %v, want %d findings", name, n.h.findings, c.findings)
		}
	}
}
