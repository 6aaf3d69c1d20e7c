package inbox_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"blindpost/internal/app/card"
	"blindpost/internal/app/inbox"
	"blindpost/internal/app/inbox/inboxtest"
)

// The model of what surrounds a machine: a network with outages, a relay with a rate limit and push services, and
// phones. Time is a list of events, so an hour takes milliseconds.

const (
	rateLimit   = 60
	pushSilence = 10 * time.Second
	// pushRoom is how large the body of a payload may be for a push to carry it.
	pushRoom = 1900
)

var errRefused, errNoNetwork = errors.New("over the quota"), errors.New("no network")

type event struct {
	at time.Time
	do func()
}

type world struct {
	rng    *rand.Rand
	now    time.Time
	events []event
	fail   func(format string, args ...any)

	m      *inbox.Machine
	phones []*device
	calls  []*call
	ids    int
	// lossy loses some reports of pushes. reports is false for a relay that makes none.
	lossy, reports bool
	// tracks is false for a relay that ignores tags. jobDelay holds back its pushes and its timeouts.
	tracks   bool
	jobDelay time.Duration
	// metered is true for a relay behind API Gateway.
	metered bool

	// The network is down until workingSince, and the computer sleeps until awake. epoch grows with each outage, which
	// discards what is in transit. alive is true while the connection works, and seemsAlive until the computer notices its
	// loss.
	workingSince, awake time.Time
	epoch               int
	alive, seemsAlive   bool
	timer               time.Time
	// held are the stored messages without a result.
	held []*held

	windowStart time.Time
	inWindow    int
	mailboxCap  int

	// disk is the last snapshot that was written. runs counts how often the process was killed and restarted.
	disk    inbox.Snapshot
	unsaved bool
	runs    int

	// received, if set, is called after each stored payload of a phone, with the calls that were open before it.
	received func(in inbox.Payload, open []*call)
}

// held is a message for a phone's mailbox, with its progress through the transport and the relay.
type held struct {
	*inbox.Message
	body []byte
	// about are the requests that it announces.
	about             []*call
	written, accepted bool
	// evicted says that a full mailbox has dropped it, which does not cancel its push.
	evicted bool
	// frozenAt is when the relay posted it to a frozen page.
	frozenAt time.Time
}

// call is a request or a notification, with what the world has seen of it.
type call struct {
	*inbox.Call
	id, text, replace string
	card              *card.Card // nil for a notification
	options           inbox.Options
	began, deadline   time.Time
	ended             time.Time
	cancelled         bool
	// rung is when a phone rang for it or showed it, without the relay's wait for a page that was frozen.
	rung   map[*device]time.Time
	stored map[*device]bool
	// answeredBy is the payload that has settled it.
	answeredBy string
}

// page is the state of the app on a phone.
type page int

const (
	closed page = iota
	visible
	frozen // connected, but it handles nothing
)

// device is a phone, and the relay's record of it.
type device struct {
	key      inbox.Key
	cards    *inboxtest.Phone // nil for one that speaks only Skald
	notes    bool             // it has inboxtest.NoteFeatures
	features []string         // if they are neither of the above
	list     []plainItem
	clock    time.Duration
	page     page
	since    time.Time // of page
	removed  bool
	refusing bool

	subscribed bool
	push       inbox.Problem
	failedAt   time.Time
	mailbox    []*held
	reached    []uint64
	// outbox has its stored answers that the computer has not got.
	outbox   []inbox.Payload
	outcomes map[string]bool
	// pushes counts those that have rung, and copies the notifications that it has dropped as such.
	pushes, copies int
	// unpreviewed are the notifications of the last message that was too long for a push.
	unpreviewed []*call
}

type plainItem struct {
	RequestID       string `json:"request_id"`
	ExpiresAt       int64  `json:"expires_at"`
	Summary, Detail string
	Cut             bool
}

func newWorld(seed uint64, fail func(string, ...any)) *world {
	w := &world{rng: rand.New(rand.NewPCG(seed, 0)), now: time.Unix(1_800_000_000, 0), fail: fail, reports: true, tracks: true, mailboxCap: 200}
	w.m = inbox.NewMachine(inbox.Config{Label: "desk", ConnectTimeout: 10 * time.Second, RunID: "run0"}, w.now)
	w.workingSince = w.now
	return w
}

func (w *world) addPhone(cards bool) *device {
	d := &device{key: inbox.Key{byte(len(w.phones) + 1)}, subscribed: true, outcomes: map[string]bool{}}
	w.phones = append(w.phones, d)
	w.setPhones()
	if cards {
		d.cards = &inboxtest.Phone{}
		w.m.SetFeatures(d.key, inboxtest.Features)
	}
	return d
}

func (w *world) setPhones() {
	var keys []inbox.Key
	for _, d := range w.phones {
		if !d.removed {
			keys = append(keys, d.key)
		}
	}
	w.m.SetPhones(keys)
}

func (w *world) between(least, most time.Duration) time.Duration {
	return least + time.Duration(w.rng.Int64N(int64(most-least)+1))
}

func (w *world) at(t time.Time, do func()) {
	i, _ := slices.BinarySearchFunc(w.events, t, func(e event, t time.Time) int {
		if e.at.After(t) {
			return 1
		}
		return -1
	})
	w.events = slices.Insert(w.events, i, event{t, do})
}

func (w *world) after(d time.Duration, do func()) { w.at(w.now.Add(d), do) }

func (w *world) run(d time.Duration) {
	end := w.now.Add(d)
	for len(w.events) > 0 && !w.events[0].at.After(end) {
		e := w.events[0]
		w.events = w.events[1:]
		w.now = e.at
		e.do()
	}
	w.now = end
}

const latency = 40 * time.Millisecond

// computer runs do as soon as the simulated computer is awake. It then steps the machine and carries out its output.
func (w *world) computer(do func()) {
	if w.now.Before(w.awake) {
		w.at(w.awake, func() { w.computer(do) })
		return
	}
	do()
	out := w.m.Step(w.now)
	w.save(out)
	for _, changed := range out.Changed {
		w.noteEnd(changed)
	}
	for _, msg := range out.Send {
		w.send(msg)
	}
	for _, msg := range out.Cancel {
		w.cancel(msg)
	}
	if out.Query {
		w.toRelay(func() {
			r := w.report(w.phones...)
			w.toComputer(func() { w.m.Queried(w.now, r, nil) })
		})
	}
	if next := out.Next; !next.IsZero() && (w.timer.IsZero() || next.Before(w.timer)) {
		w.timer = next
		w.at(next, func() { w.tick(next) })
	}
}

func (w *world) noteEnd(changed *inbox.Call) {
	for _, c := range slices.Backward(w.calls) {
		if c.Call == changed {
			if c.Done && c.ended.IsZero() {
				c.ended = w.now
			}
			return
		}
	}
}

// tick is the machine's timer, which stands still while the computer sleeps.
func (w *world) tick(set time.Time) {
	switch {
	case w.now.Before(w.awake):
		w.at(w.awake.Add(time.Second), func() { w.tick(set) })
	case w.timer.Equal(set):
		w.timer = time.Time{}
		w.computer(func() {})
	}
}

// toRelay carries something over the connection, unless that dies first.
func (w *world) toRelay(do func()) {
	if epoch := w.epoch; w.alive {
		w.after(latency, func() {
			if epoch == w.epoch {
				do()
			}
		})
	}
}

func (w *world) toComputer(do func()) { w.toRelay(func() { w.computer(do) }) }

// outage kills the connection in silence.
func (w *world) outage(d time.Duration) {
	if !w.alive {
		return
	}
	w.alive = false
	w.workingSince = latest(w.now.Add(d), w.awake)
	w.epoch++
	noticed := latest(w.now, w.awake).Add(w.between(4*time.Second, 7*time.Second))
	w.at(noticed, func() {
		w.seemsAlive = false
		w.computer(func() { w.m.Disconnected(w.now, errNoNetwork) })
	})
	w.at(latest(noticed, w.workingSince).Add(w.between(time.Second, 3*time.Second)), w.connect)
}

// sleep suspends the computer. What arrives in its first second waits in the socket.
func (w *world) sleep(d time.Duration) {
	if w.alive && !w.now.Before(w.awake) {
		w.awake = w.now.Add(d)
		w.workingSince = w.awake
		w.after(time.Second, func() { w.outage(w.awake.Sub(w.now)) })
	}
}

func latest(a, b time.Time) time.Time { return slices.MaxFunc([]time.Time{a, b}, time.Time.Compare) }

func (w *world) connect() {
	w.alive = true
	w.seemsAlive = true
	w.inWindow = 0
	w.windowStart = w.now.Add(-w.between(0, time.Minute))
	for _, h := range w.held {
		w.write(h)
	}
	w.computer(func() {
		w.m.Connected(w.now, inbox.Link{MessageLimit: rateLimit, Reports: w.reports, Tracks: w.reports && w.tracks, Metered: w.metered})
	})
	for _, d := range w.phones {
		w.flush(d)
		if d.page == visible {
			w.requestList(d)
		}
	}
}

func (w *world) send(msg *inbox.Message) {
	h := &held{Message: msg, body: must(json.Marshal(msg.Body))}
	if !w.seemsAlive || len(h.body) > 95_000 || (!msg.Live && len(h.body) > 64_800) {
		w.fail("a %s of %d bytes is sent; connected: %v", msg.Kind, len(h.body), w.seemsAlive)
	}
	if msg.Live {
		w.toRelay(func() {
			switch d := w.device(msg.To); {
			case !w.count():
			case d.page == closed:
				w.toComputer(func() { w.m.Presence(w.now, d.key, false) })
			case d.page == visible:
				w.handle(d, h)
			}
		})
		return
	}
	h.about = w.about(h)
	w.held = append(w.held, h)
	w.write(h)
}

// about returns the calls of which a stored message tells.
func (w *world) about(h *held) (calls []*call) {
	var body struct {
		Requests  []inboxtest.Request
		More      int
		Approvals []plainItem
		Body      string
		Notes     []struct{ Body string }
	}
	_ = json.Unmarshal(h.body, &body)
	texts := map[string]bool{fmt.Sprintf("%.8s", body.Body): true}
	for _, n := range body.Notes {
		texts[n.Body[:8]] = true
	}
	for _, c := range w.calls {
		named := slices.ContainsFunc(body.Requests, func(r inboxtest.Request) bool { return r.ID == c.id && r.Title != "" }) ||
			slices.ContainsFunc(body.Approvals, func(a plainItem) bool { return a.RequestID == c.id })
		if named || (c.card != nil && h.Kind == "inbox_new" && body.More > 0 && !c.Done) || (c.card == nil && texts[c.text[:8]]) {
			calls = append(calls, c)
		}
		if named && (c.Done || (h.Kind == "inbox_new" && h.TTL < c.deadline.Sub(w.now))) {
			w.fail("%s is announced for %v; done: %v", c.id, h.TTL, c.Done)
		}
	}
	if (h.Kind == "inbox_new" || h.Kind == "preview") && len(h.body) > pushRoom {
		w.fail("a %s of %d bytes does not fit into a push", h.Kind, len(h.body))
	}
	switch d := w.device(h.To); {
	case h.Urgency == inbox.UrgencyNone:
		d.unpreviewed = calls
	case h.Kind == "preview" && body.More > 0:
		return d.unpreviewed
	}
	return calls
}

// count charges one message to the relay's rate limit per minute, and fails the test if that is exceeded.
func (w *world) count() bool {
	for w.now.Sub(w.windowStart) >= time.Minute {
		w.windowStart = w.windowStart.Add(time.Minute)
		w.inWindow = 0
	}
	w.inWindow++
	if w.inWindow > rateLimit {
		w.fail("message %d of the relay's minute", w.inWindow)
	}
	return w.inWindow <= rateLimit
}

func (w *world) write(h *held) {
	h.written = true
	w.toRelay(func() {
		d := w.device(h.To)
		result := inbox.Result{}
		switch {
		case h.accepted:
		case !w.count() || d.refusing:
			result.Err = errRefused
		default:
			h.accepted = true
			w.store(d, h)
		}
		w.toComputer(func() { w.settle(h, result) })
	})
}

// settle gives the machine the result of a held message, unless it already has one.
func (w *world) settle(h *held, r inbox.Result) {
	if i := slices.Index(w.held, h); i >= 0 {
		w.held = slices.Delete(w.held, i, i+1)
		w.m.Stored(w.now, h.Message, r)
	}
}

func (w *world) cancel(msg *inbox.Message) {
	if i := slices.IndexFunc(w.held, func(h *held) bool { return h.Message == msg }); i >= 0 {
		h := w.held[i]
		w.after(300*time.Millisecond, func() {
			w.computer(func() { w.settle(h, inbox.Result{Err: inbox.ErrCancelled, Unknown: h.written}) })
		})
	}
}

func (w *world) device(key inbox.Key) *device { return w.phones[key[0]-1] }

func (w *world) store(d *device, h *held) {
	for _, c := range h.about {
		c.stored[d] = c.stored[d] || h.Kind != "preview"
	}
	if d.page == visible {
		w.handle(d, h)
		return
	}
	w.evict(d)
	d.mailbox = append(d.mailbox, h)
	silence := time.Duration(0)
	if d.page == frozen {
		silence = pushSilence
		h.frozenAt = w.now
	}
	w.after(silence+w.jobDelay+w.between(50*time.Millisecond, 800*time.Millisecond), func() {
		if h.Urgency != inbox.UrgencyNone && (h.evicted || slices.Contains(d.mailbox, h)) {
			w.pushTo(d, h, silence)
		}
	})
}

func (w *world) pushTo(d *device, h *held, silence time.Duration) {
	d.push = ""
	if d.subscribed {
		d.pushes++
		w.ring(d, h, w.now.Add(-silence))
	} else {
		d.push = inbox.SubscriptionGone
		d.failedAt = w.now
	}
	if r := w.report(d); w.reports && (!w.lossy || w.rng.IntN(4) > 0) {
		w.toComputer(func() { w.m.Pushed(w.now, r) })
	}
}

func (w *world) ring(d *device, h *held, at time.Time) {
	if h.Tag != 0 {
		d.reached = append(d.reached, h.Tag)
	}
	for _, c := range h.about {
		if first, before := c.rung[d]; !before || at.Before(first) {
			c.rung[d] = at
		}
	}
}

func (w *world) report(phones ...*device) inbox.Report {
	r := inbox.Report{Clock: w.now, Reached: map[inbox.Key][]uint64{}}
	for _, d := range phones {
		overdue := slices.ContainsFunc(d.mailbox, func(h *held) bool { return !h.frozenAt.IsZero() && w.now.Sub(h.frozenAt) >= pushSilence+w.jobDelay })
		r.Reached[d.key] = d.reached
		r.Phones = append(r.Phones, inbox.PhoneState{Key: d.key, Online: d.page != closed && !overdue, LastContact: d.since, Push: d.push, FailedAt: d.failedAt})
	}
	return r
}

// handle delivers a message to a phone whose app is visible, and sends the app's replies.
func (w *world) handle(d *device, h *held) {
	w.ring(d, h, w.now)
	var body struct {
		Approvals []plainItem
		RefID     string `json:"ref_id"`
		Accepted  bool
	}
	switch _ = json.Unmarshal(h.body, &body); h.Kind {
	case "inbox_update":
		d.list = body.Approvals
	case "ack":
		d.outcomes[body.RefID] = body.Accepted
	case "inbox_new", "inbox_state":
		for _, reply := range must(d.cards.Receive(h.Kind, h.body)) {
			w.fromPhone(d, reply)
		}
	case "notification", "notifications":
		if !d.notes {
			return
		}
		d.copies += len(d.cards.Notes()) + len(must(inboxtest.ReadNotes(h.Kind, h.body)))
		for _, reply := range must(d.cards.Receive(h.Kind, h.body)) {
			w.fromPhone(d, reply)
		}
		d.copies -= len(d.cards.Notes())
	}
}

func (w *world) setPage(d *device, p page) {
	was := d.page
	if p == was || (p == frozen && was == closed) {
		return
	}
	d.page = p
	d.since = w.now
	if (was == closed) != (p == closed) {
		w.toComputer(func() { w.m.Presence(w.now, d.key, p != closed) })
	}
	if p != visible {
		return
	}
	if d.push != "" { // the app replaces a subscription that the relay calls dead
		d.subscribed = true
		d.push = ""
	}
	mailbox := d.mailbox
	d.mailbox = nil
	for _, h := range mailbox {
		if !h.frozenAt.IsZero() {
			w.ring(d, h, latest(h.frozenAt, w.now.Add(-pushSilence)))
		}
		w.handle(d, h)
	}
	w.requestList(d)
}

func (w *world) requestList(d *device) {
	if d.features != nil {
		w.fromPhone(d, inboxtest.ConnectedWith(d.features))
	} else if d.notes {
		w.fromPhone(d, d.cards.ConnectedWithNotes())
	} else if d.cards != nil {
		w.fromPhone(d, inboxtest.Connected())
	} else {
		w.fromPhone(d, inboxtest.Payload{Kind: "inbox_request", Body: struct{}{}, Live: true})
	}
}

func (w *world) fromPhone(d *device, p inboxtest.Payload) (id string) {
	w.ids++
	in := inbox.Payload{From: d.key, Kind: p.Kind, ID: fmt.Sprint("payload-", w.ids), Time: w.now.Add(d.clock), Live: p.Live, Body: must(json.Marshal(p.Body))}
	if p.Live {
		w.toComputer(func() { w.m.Receive(w.now, in) })
	} else {
		d.outbox = append(d.outbox, in)
		w.flush(d)
	}
	return in.ID
}

// flush delivers a phone's stored answers, some of them twice.
func (w *world) flush(d *device) {
	for _, in := range d.outbox {
		w.toComputer(func() {
			d.outbox = slices.DeleteFunc(d.outbox, func(p inbox.Payload) bool { return p.ID == in.ID })
			open := slices.DeleteFunc(slices.Clone(w.calls), func(c *call) bool { return c.Done })
			w.m.Receive(w.now, in)
			if w.received != nil {
				w.received(in, open)
			}
			for _, c := range open {
				if c.Done {
					w.settledBy(c, d, in)
				}
			}
		})
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
