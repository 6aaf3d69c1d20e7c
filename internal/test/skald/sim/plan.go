package sim

import (
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"blindpost/internal/test/engine"
)

// plan holds the Skald parameters of one simulated run (a "schedule"), which are drawn from its seed.
type plan struct {
	namespaces int
	phones     int // per namespace
	paired     bool
	messages   int // at most, per schedule
	queued     int // frames that one peer sends ahead

	cap       int64
	ttl       time.Duration // of a message
	perMinute int64
	perIP     int64
	large     bool // frames are so large that a drain has to pause
	step      int  // table operations in one transaction of a long Authorize; 0 for the default

	pairing, revoking int  // weights of what peers do
	expiry            bool // at the end, namespaces expire
	operator          bool // disconnects, suspends and revokes

	// acks has a bit for each peer that offers acknowledged delivery, by the index of its identity.
	// With upgrades the others may begin to, at a later connection.
	acks     uint32
	upgrades bool
	silence  time.Duration // how long an acknowledgement may be missing before the relay sends a push
	proxy    int           // permille of the frames of a text connection that are dropped, late or repeated
	// hints chooses the hints of stored messages; nil if they have none. It is a source of its own, so
	// that a seed keeps its schedule until a mailbox evicts.
	hints *rand.Rand
}

// drawPlan draws what a seed decides, and changes the engine's plan for some schedules.
func drawPlan(seed uint64, general *engine.Plan) plan {
	r := rand.New(rand.NewPCG(seed, 0x706c616e))
	one := func(n int) bool { return r.IntN(n) == 0 }
	pick := func(of ...int) int { return of[r.IntN(len(of))] }

	p := plan{
		namespaces: 1,
		phones:     pick(1, 2, 2, 2, 3, 3),
		paired:     !one(5),
		messages:   pick(10, 25, 60),
		queued:     pick(1, 2, 4),
		cap:        int64(pick(1, 2, 3, 5, 200, 200)),
		pairing:    pick(0, 1, 1, 3),
		revoking:   pick(0, 1, 1, 3),
		ttl:        messageTTL,
		expiry:     one(3),
	}
	if one(6) {
		p.namespaces = 2
	}
	if general.Long && one(2) {
		p.ttl = 24 * time.Hour
	}
	if one(12) {
		p.phones = 6
	}
	if one(3) {
		p.perMinute = int64(pick(5, 60))
	}
	if one(8) {
		p.perIP = 30
	}
	if one(3) { // few peers that are busy with each other
		p.phones = pick(1, 1, 2)
		p.paired = true
		p.queued = 4
		general.Churn = pick(2, 4)
		general.Freeze = pick(20, 50)
		general.Steps = pick(300, 500)
	}
	if one(24) && seed < engine.Harsh {
		p.large = true
		p.messages = 12
		p.cap = 200
	}
	p.step = pick(0, 3, 3, 5)
	return p
}

// drawExtensions draws the features that are newer than the oldest regression seeds. It uses a
// separate random source, so those seeds keep their schedules when it is not called.
func (p *plan) drawExtensions(e *engine.Engine) {
	r := rand.New(rand.NewPCG(e.Seed, 0x6c61746572))
	e.DispatchConcurrently()
	p.operator = r.IntN(3) == 0
	switch r.IntN(4) {
	case 0:
		p.acks = math.MaxUint32
	case 1:
		p.acks = r.Uint32()
		p.upgrades = true
	default:
		return
	}
	p.proxy = []int{0, 100, 300}[r.IntN(3)]
	if r.IntN(8) > 0 {
		p.silence = pushSilence
	}
	if e.Seed%3 == 1 {
		p.hints = r
	}
}

func (p plan) String() string {
	return fmt.Sprintf("%d namespace(s) with %d phone(s), cap %d, large %t, ttl %v, expiry %t, operator %t, acks %x, proxy %d, hints %t",
		p.namespaces, p.phones, p.cap, p.large, p.ttl, p.expiry, p.operator, p.acks, p.proxy, p.hints != nil)
}
