package inbox_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"blindpost/internal/app/card"
	"blindpost/internal/app/inbox"
	"blindpost/internal/app/inbox/inboxtest"
	"blindpost/internal/test/util/seeds"
	"blindpost/internal/test/util/shortform"
)

// ringsWithin is the promise: after so long with a working network, a phone has rung or the caller was told.
const ringsWithin = 15 * time.Second

// TestSimulation runs random scenarios ("schedules") in simulated time, and checks the promises in the package's
// documentation. The variable SEEDS sets their number, and SEED replays one.
func TestSimulation(t *testing.T) {
	first := seeds.First(t)
	n := seeds.Env("SEEDS", shortform.Seeds(100))
	if seed := seeds.Env("SEED", 0); seed != 0 {
		first = seed
		n = 1
	}
	var total tally
	for seed := first; seed < first+n && !t.Failed(); seed++ {
		simulateSeed(t, seed, &total)
	}
	t.Logf("%+v", total)
	if n >= 100 && min(total.rung, total.told, total.approved, total.unknown, total.lost, total.copies, total.seconded, total.lapsed, total.overruled, total.verified, total.spared) < 10 {
		t.Errorf("the schedules are too tame: %+v", total)
	}
}

func TestSchedulesThatHaveFailed(t *testing.T) {
	simulateSeed(t, 81, &tally{})   // the success of one push hid the failure of the next
	simulateSeed(t, 2786, &tally{}) // a later push overtook one that the relay held back for a frozen page
	simulateSeed(t, 3444, &tally{}) // messages that were sent again were not counted
}

func simulateSeed(t *testing.T, seed uint64, total *tally) {
	var w *world
	fail := func(format string, args ...any) {
		t.Fatalf("make sim DIALECT=inbox SEED=%d, after %v: %s", seed, w.now.Sub(time.Unix(1_800_000_000, 0)), fmt.Sprintf(format, args...))
	}
	w = newWorld(seed, fail)
	w.tracks = seed%5 == 0 || seed%5 == 2 // the kept seeds need a relay that does not track
	w.simulate(total)
	w = newWorld(seed, fail)
	w.simulateOutbox(total)
	w = newWorld(seed, fail)
	w.simulateApprovals(total)
	if seed%loopEvery == 0 {
		w = newWorld(seed, fail)
		w.simulateLoop(loopShapes[seed/loopEvery%uint64(len(loopShapes))], total)
	}
}

// tally counts the outcomes that the scenarios have produced, so that the test fails if one is hardly exercised.
type tally struct{ rung, told, approved, unknown, lost, copies, seconded, lapsed, overruled, verified, spared int }

func (w *world) simulate(total *tally) {
	w.lossy = w.rng.IntN(2) == 0
	for range 1 + w.rng.IntN(3) {
		var d *device
		if kind := w.rng.IntN(4); kind < 2 {
			d = w.addPhone(kind == 1)
		} else {
			d = w.addNotesPhone()
		}
		d.clock = []time.Duration{0, 0, 90 * time.Second, -90 * time.Second, 3 * time.Hour}[w.rng.IntN(5)]
	}
	w.connect()
	for end := w.now.Add(5 * time.Minute); w.now.Before(end); w.run(w.between(0, 4*time.Second)) {
		w.act(total)
		w.checkLists()
	}
	w.run(5 * time.Minute)
	for _, c := range w.calls {
		w.checkEnd(c, total)
	}
}

// act performs one random event; n is a percentile. Those below 40 are skipped while the computer sleeps.
func (w *world) act(total *tally) {
	d := w.phones[w.rng.IntN(len(w.phones))]
	n := w.rng.IntN(100)
	if w.now.Before(w.awake) && n < 40 {
		return
	}
	switch {
	case n < 20:
		w.randomAsk(d, total)
	case n < 21:
		for i := range 5 + w.rng.IntN(20) {
			w.after(time.Duration(i)*w.between(0, 200*time.Millisecond), func() { w.randomAsk(d, total) })
		}
	case n < 30:
		w.notify([]int{20, 20, 5000}[w.rng.IntN(3)], w.between(time.Second, time.Minute), w.randomOptions(d))
	case n < 31:
		for range 65 {
			w.notify(20, 2*time.Minute, inbox.Options{})
		}
	case n < 37 && len(w.calls) > 0:
		w.giveUp(w.calls[len(w.calls)-1-w.rng.IntN(min(len(w.calls), 3))])
	case n < 38 && d != w.phones[0]:
		d.removed = true
		w.computer(w.setPhones)
	case n < 55:
		w.setPage(d, page(w.rng.IntN(3)))
	case n < 58:
		d.subscribed = false
	case n < 59:
		d.refusing = true
		w.after(10*time.Second, func() { d.refusing = false })
	case n < 62:
		w.outage(w.between(0, 40*time.Second))
	case n < 64:
		w.sleep(w.between(5*time.Second, 90*time.Second))
		w.answer(d)
	default:
		w.answer(d)
	}
}

func (w *world) randomOptions(d *device) (o inbox.Options) {
	if w.rng.IntN(5) == 0 {
		o.Phones = []inbox.Key{d.key}
	}
	if w.rng.IntN(2) == 0 {
		o.ConnectTimeout = time.Hour
	}
	o.RequirePush = w.rng.IntN(8) == 0
	return o
}

func (w *world) randomAsk(d *device, total *tally) {
	if w.now.Before(w.awake) {
		return
	}
	size := []int{10, 10, 10, 10, 10, 3000, 3000, 3000, 27_000}[w.rng.IntN(9)]
	if w.rng.IntN(60) == 0 {
		size = card.MaxSize - 100
	}
	c := w.ask(inbox.PlainRequest{Text: strings.Repeat("t", size) + " rm -rf"}, w.between(2*time.Second, 2*time.Minute), w.randomOptions(d))
	var check func()
	check = func() {
		if due := latest(c.began, w.workingSince).Add(ringsWithin); w.now.Before(due) {
			w.at(due, check)
		} else if !c.Done {
			w.checkRung(c, due, total)
		}
	}
	check()
}

func (w *world) newCall(timeout time.Duration, o inbox.Options) *call {
	return &call{id: fmt.Sprintf("%036d", len(w.calls)), options: o, began: w.now, deadline: w.now.Add(timeout),
		rung: map[*device]time.Time{}, stored: map[*device]bool{}}
}

func (w *world) ask(p inbox.PlainRequest, timeout time.Duration, o inbox.Options) *call {
	r := must(inbox.FromPlain(p))
	r.Options = o
	return w.askCard(r, timeout)
}

func (w *world) askCard(r inbox.Request, timeout time.Duration) *call {
	c := w.newCall(timeout, r.Options)
	c.card = &r.Card
	c.text = r.Card.Title
	c.Call = must(w.m.Ask(w.now, c.deadline, c.id, r))
	w.calls = append(w.calls, c)
	w.computer(func() {})
	return c
}

func (w *world) notify(size int, timeout time.Duration, o inbox.Options) *call {
	c := w.newCall(timeout, o)
	c.text = fmt.Sprintf("%08d%s", len(w.calls), strings.Repeat("n", size))
	c.Call = must(w.m.Notify(w.now, c.deadline, inbox.Notification{Body: c.text}, o))
	w.calls = append(w.calls, c)
	w.computer(func() {})
	return c
}

func (w *world) giveUp(c *call) {
	c.cancelled = c.cancelled || !c.Done
	w.computer(func() { w.m.Cancel(w.now, c.Call, context.Canceled) })
}

// answer has a phone approve what it shows. Sometimes it misbehaves, and approves a request that it has only heard of.
func (w *world) answer(d *device) {
	if d.page != visible || len(w.calls) == 0 {
		return
	}
	guessed := w.calls[len(w.calls)-1-w.rng.IntN(min(len(w.calls), 5))]
	switch {
	case w.rng.IntN(6) == 0:
		w.approvePlain(d, guessed.id)
	case d.cards == nil && len(d.list) > 0:
		w.approvePlain(d, d.list[w.rng.IntN(len(d.list))].RequestID)
	case d.cards != nil && len(d.cards.Cards()) > 0:
		cards := d.cards.Cards()
		r := cards[w.rng.IntN(len(cards))]
		if w.rng.IntN(8) == 0 {
			r.Hash = "of another body"
		}
		w.fromPhone(d, r.Answer(card.Response{Yes: true}))
	}
}

func (w *world) approvePlain(d *device, id string) string {
	return w.fromPhone(d, inboxtest.Payload{Kind: "approval_response", Body: map[string]string{"request_id": id, "decision": "approved"}})
}

func (c *call) isFor(d *device) bool {
	return !d.removed && (c.options.Phones == nil || slices.Contains(c.options.Phones, d.key))
}

func (c *call) warned(d *device, is func(inbox.Problem) bool) bool {
	return slices.ContainsFunc(c.Warnings, func(w inbox.Warning) bool { return w.Phone == d.key && is(w.Problem) })
}

// settledBy checks that the answer which has ended a request was valid: in time, from a chosen phone, and for what it
// was shown.
func (w *world) settledBy(c *call, d *device, in inbox.Payload) {
	var a struct {
		RequestID string `json:"request_id"`
		Hash      string
	}
	_ = json.Unmarshal(in.Body, &a)
	c.answeredBy = in.ID
	fits := a.Hash != "of another body" && (in.Kind == "inbox_answer") == (d.cards != nil) && (d.cards != nil || len(c.text) < 24_000)
	if c.Err != nil || c.Answer.From != d.key || a.RequestID != c.id || !c.isFor(d) || c.cancelled || !w.now.Before(c.deadline) || !fits {
		w.fail("%s was settled by a %s of phone %d: removed %v, cancelled %v, %v left, fits %v",
			c.id, in.Kind, d.key[0], d.removed, c.cancelled, c.deadline.Sub(w.now), fits)
	}
}

// checkRung checks the second promise for a request that is still open: it rings, or the caller is told.
func (w *world) checkRung(c *call, due time.Time, total *tally) {
	for _, d := range w.phones {
		if at, ok := c.rung[d]; !c.isFor(d) {
			continue
		} else if ok && !at.After(due) {
			total.rung++
			continue
		}
		switch {
		case c.warned(d, func(p inbox.Problem) bool { return p.Silences() || p == inbox.CannotShow }):
			total.told++
		case d.cards == nil && c.warned(d, func(p inbox.Problem) bool { return p == inbox.Delayed }) && w.plainBytes(d) > 50_000:
			total.told++ // Skald's list is full
		case c.stored[d] && w.now.Before(due.Add(pushSilence+5*time.Second)) && (d.page == frozen || w.now.Sub(d.since) < 2*ringsWithin):
			// The relay waits out a frozen page before it pushes.
			w.after(time.Second, func() {
				if !c.Done && !w.workingSince.After(due) {
					w.checkRung(c, due, total)
				}
			})
			return
		default:
			w.fail("%s has not rung on phone %d within %v, but %v later; its caller knows %+v; stored %v, cards %v, page %v",
				c.id, d.key[0], due.Sub(c.began), max(c.rung[d].Sub(due), -1), c.Warnings, c.stored[d], d.cards != nil, d.page)
		}
	}
}

// plainBytes estimates the size of a Skald app's list of requests, with 300 bytes of overhead each. A request of 24,000
// bytes or more is never listed.
func (w *world) plainBytes(d *device) (n int) {
	for _, c := range w.calls {
		if c.card != nil && c.isFor(d) && w.now.Sub(c.deadline) < ringsWithin && len(c.text) < 24_000 {
			n += len(c.text) + 300
		}
	}
	return n
}

// checkLists checks that a page that has been connected for a while shows what is open, whatever its clock says.
func (w *world) checkLists() {
	// calm is the time without changes after which a phone's list must be up to date.
	const calm = 50 * time.Second
	for _, d := range w.phones {
		if d.page != visible || d.removed || w.now.Sub(latest(d.since, w.workingSince)) < calm {
			continue
		}
		for _, c := range w.calls {
			if c.card == nil || !c.isFor(d) || c.warned(d, func(p inbox.Problem) bool { return p != inbox.PhoneClock }) {
				continue
			}
			open := !c.Done && w.now.Sub(c.began) > calm
			over := c.Done && w.now.Sub(c.deadline) > calm
			if shown := w.shows(d, c); (open && !shown) || (over && shown) {
				w.fail("phone %d shows %s: %v; done: %v", d.key[0], c.id, shown, c.Done)
			}
		}
	}
}

func (w *world) shows(d *device, c *call) bool {
	if d.cards != nil {
		return slices.ContainsFunc(d.cards.Cards(), func(r inboxtest.Request) bool { return r.ID == c.id && r.Card.Title == c.text })
	}
	return slices.ContainsFunc(d.list, func(i plainItem) bool {
		return i.RequestID == c.id && (i.Summary == c.text || i.Detail == c.text) && i.ExpiresAt > w.now.Add(d.clock-time.Second).UnixMilli()
	})
}

// checkEnd checks the other promises: a failure has no later effect, a success is true, and so is what a phone is told.
func (w *world) checkEnd(c *call, total *tally) {
	if !c.Done {
		w.fail("%s has not ended", c.id)
	}
	if c.card != nil {
		if (c.Err == nil) != (c.answeredBy != "") {
			w.fail("%s has ended with %v, and was answered by %q", c.id, c.Err, c.answeredBy)
		}
		if c.Err == nil {
			total.approved++
			w.checkOutcome(c)
		}
		return
	}
	for _, d := range w.phones {
		err := c.Err
		if all := inbox.PhoneErrors(err); len(all) > 0 || errors.Is(err, inbox.ErrCannotRing) {
			err = nil
			if i := slices.IndexFunc(all, func(e *inbox.PhoneError) bool { return e.Phone == d.key }); i >= 0 {
				err = all[i]
			}
		}
		rungAt, rung := c.rung[d]
		rung = rung && !rungAt.After(c.ended.Add(ringsWithin))
		switch {
		case !c.isFor(d):
		case errors.Is(err, inbox.ErrUnknown):
			total.unknown++
		case (err == nil) != c.stored[d]:
			w.fail("notification %s has ended with %v, and the relay has it for phone %d: %v", c.id, c.Err, d.key[0], c.stored[d])
		case c.Err == nil && c.options.RequirePush && !rung:
			w.fail("notification %s required a push, and has not rung on phone %d", c.id, d.key[0])
		}
	}
}

func (w *world) checkOutcome(c *call) {
	d := w.device(c.Answer.From)
	accepted, told := d.outcomes[c.answeredBy]
	if d.cards != nil {
		outcome := d.cards.Outcome(c.answeredBy)
		accepted = outcome == "taken"
		told = outcome != ""
	}
	if told && !accepted {
		w.fail("the answer that has settled %s is called late", c.id)
	}
}
