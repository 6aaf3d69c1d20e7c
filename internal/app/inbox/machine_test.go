package inbox_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"blindpost/internal/app/card"
	"blindpost/internal/app/inbox"
	"blindpost/internal/app/inbox/inboxtest"
	"blindpost/internal/test/util/seeds"
)

// scenario is a connected computer with an open web app and an open Skald app.
func scenario(t *testing.T) (w *world, app, plain *device) {
	w = newWorld(1, t.Fatalf)
	app = w.addPhone(true)
	plain = w.addPhone(false)
	w.connect()
	w.setPage(app, visible)
	w.setPage(plain, visible)
	w.run(time.Second)
	return w, app, plain
}

func (w *world) asked(p inbox.PlainRequest, o inbox.Options) *call {
	c := w.ask(p, time.Minute, o)
	w.run(2 * time.Second)
	return c
}

func (w *world) approve(d *device, i int) string {
	id := w.fromPhone(d, d.cards.Cards()[i].Answer(card.Response{Yes: true}))
	w.run(time.Second)
	return id
}

func problems(c *call) (all []inbox.Problem) {
	for _, w := range c.Warnings {
		all = append(all, w.Problem)
	}
	return all
}

func TestAYesAfterTheDeadlineIsLateWhenTheComputerHasSlept(t *testing.T) {
	w, app, _ := scenario(t)
	c := w.asked(inbox.PlainRequest{Text: "Deploy?"}, inbox.Options{})
	w.sleep(time.Hour)
	id := w.approve(app, 0)
	w.run(time.Hour + time.Minute)
	if !errors.Is(c.Err, inbox.ErrUnanswered) || app.cards.Outcome(id) != "late" {
		t.Errorf("the call has ended with %v, and the phone was told %q, want ErrUnanswered and late", c.Err, app.cards.Outcome(id))
	}
}

func TestOnlyAChosenPhoneIsAskedAndCounts(t *testing.T) {
	w, app, plain := scenario(t)
	c := w.asked(inbox.PlainRequest{Text: "Deploy?"}, inbox.Options{Phones: []inbox.Key{app.key}})
	w.approvePlain(plain, c.id)
	w.run(time.Second)
	if c.Done || len(plain.list) > 0 {
		t.Fatalf("done: %v; the other phone has %v, want the request still open and absent from that phone", c.Done, plain.list)
	}
	w.approve(app, 0)
	if !c.Answer.Yes {
		t.Errorf("after the chosen phone approved, the answer is %+v (%v), want a yes", c.Answer, c.Err)
	}
}

func TestANotificationFailsForTheSecondPhone(t *testing.T) {
	w, _, plain := scenario(t)
	plain.refusing = true
	c := w.notify(10, time.Minute, inbox.Options{})
	w.run(time.Second)
	if all := inbox.PhoneErrors(c.Err); len(all) != 1 || all[0].Phone != plain.key || !errors.Is(c.Err, errRefused) {
		t.Errorf("the notification ended with %v, want errRefused for the second phone only", c.Err)
	}
}

func TestARequestFailsOnlyIfItIsRefusedForAllPhones(t *testing.T) {
	w, app, plain := scenario(t)
	app.refusing = true
	one := w.asked(inbox.PlainRequest{Text: "one"}, inbox.Options{})
	plain.refusing = true
	both := w.asked(inbox.PlainRequest{Text: "both"}, inbox.Options{})
	if one.Done || !slices.Equal(problems(one), []inbox.Problem{inbox.NotAccepted}) || !errors.Is(both.Err, errRefused) {
		t.Errorf("refused for one phone: %v, %v, want only a NotAccepted warning; refused for both: %v, want errRefused", one.Err, one.Warnings, both.Err)
	}
}

func TestAPhoneThatCannotShowARequestGetsANotice(t *testing.T) {
	w, app, plain := scenario(t)
	text := strings.Repeat("x", 27_000) + " rm -rf"
	c := w.asked(inbox.PlainRequest{Text: text}, inbox.Options{})
	w.approvePlain(plain, c.id)
	w.run(time.Second)
	if c.Done || len(plain.list) > 0 || !slices.Equal(problems(c), []inbox.Problem{inbox.CannotShow}) {
		t.Fatalf("done: %v, with %v; the Skald app has %d cards; want an open request, CannotShow and no cards", c.Done, c.Warnings, len(plain.list))
	}
	if shown := app.cards.Cards()[0].Card; shown.Title != text || shown.Cut {
		t.Errorf("the web app shows %d bytes, want all %d, uncut", len(shown.Title), len(text))
	}
	alone := w.asked(inbox.PlainRequest{Text: text}, inbox.Options{Phones: []inbox.Key{plain.key}})
	if !errors.Is(alone.Err, inbox.ErrCannotShow) || !errors.Is(alone.Err, inbox.ErrTooLarge) {
		t.Errorf("without a phone that can show it, Ask gave %v, want ErrCannotShow and ErrTooLarge", alone.Err)
	}

	t.Log("A web app of today does not know the card of tomorrow.")
	w.m.SetFeatures(app.key, []string{"cards", "card.approval"})
	form := w.askCard(inbox.Request{Card: card.Card{Type: card.Form, Title: "Which?"}}, time.Minute)
	w.run(2 * time.Second)
	if !errors.Is(form.Err, inbox.ErrCannotShow) || errors.Is(form.Err, inbox.ErrTooLarge) {
		t.Errorf("asking with a form gave %v, want ErrCannotShow and not ErrTooLarge", form.Err)
	}
}

func TestAYesNeedsTheWholeBody(t *testing.T) {
	w, app, _ := scenario(t)
	w.setPage(app, closed)
	c := w.asked(inbox.PlainRequest{Text: strings.Repeat("x", 5000)}, inbox.Options{})
	hash := string(app.mailbox[0].body)
	_, hash, _ = strings.Cut(hash, `"hash":"`)
	w.fromPhone(app, inboxtest.Request{ID: c.id, Hash: hash[:43]}.Answer(card.Response{Yes: true}))
	w.run(time.Second)
	if c.Done {
		t.Errorf("a yes to the announcement has settled it: %+v", c.Answer)
	}
}

func TestACardIsWholeOrMarked(t *testing.T) {
	seed := seeds.First(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	text := func(limit int) string {
		return "." + strings.Repeat([]string{"a", "é", "\x00", "😀\n", "\u2028"}[rng.IntN(5)], rng.IntN(limit))
	}
	for range 30 {
		w, app, plain := scenario(t)
		p := inbox.PlainRequest{Text: text(200), Detail: text([]int{8000, 30_000, 150_000}[rng.IntN(3)])}
		c := w.asked(p, inbox.Options{})
		w.run(30 * time.Second)
		shown := app.cards.Cards()[0].Card
		item := plain.list[0]
		for _, s := range []struct {
			text string
			cut  bool
		}{{shown.Title + shown.Blocks[0].Text, shown.Cut}, {item.Summary + item.Detail, item.Cut}} {
			whole := strings.HasSuffix(s.text, p.Detail)
			if !strings.Contains(s.text, p.Text) || whole == s.cut || s.cut != strings.Contains(s.text, "\n[CUT: ") || strings.ContainsRune(s.text, '\uFFFD') {
				t.Fatalf("seed %d: whole %v, cut %v, want intact text, and a detail that is either whole or marked as cut", seed, whole, s.cut)
			}
		}
		if shown.Cut != (len(p.Text)+len(p.Detail) > card.MaxSize) {
			t.Fatalf("seed %d: %d bytes, cut %v, want a cut exactly above card.MaxSize", seed, len(p.Text)+len(p.Detail), shown.Cut)
		}
		w.approvePlain(plain, c.id)
		w.run(time.Second)
		if !c.Answer.Yes || c.Answer.Cut != item.Cut {
			t.Fatalf("seed %d: the phone's card is cut: %v; the answer is %+v", seed, item.Cut, c.Answer)
		}
		p.Whole = true
		if _, err := w.m.Ask(w.now, time.Time{}, "whole", must(inbox.FromPlain(p))); errors.Is(err, inbox.ErrTooLarge) != shown.Cut {
			t.Fatalf("seed %d: cut %v, and with Whole: %v, want ErrTooLarge exactly if it is cut", seed, shown.Cut, err)
		}
	}
}

func TestATextIsNeverCut(t *testing.T) {
	w, _, _ := scenario(t)
	r := must(inbox.FromPlain(inbox.PlainRequest{Text: strings.Repeat("x", card.MaxSize+1), Detail: "detail"}))
	if _, err := w.m.Ask(w.now, time.Time{}, "id", r); !errors.Is(err, inbox.ErrTooLarge) {
		t.Errorf("Ask with an oversized text = %v, want ErrTooLarge", err)
	}
}

func TestThePhoneIsToldWhatItsAnswerDid(t *testing.T) {
	for said, want := range map[inbox.Outcome]string{inbox.Taken: "taken", inbox.Late: "late", inbox.Passed: "passed", "nothing": "passed"} {
		w, app, _ := scenario(t)
		c := w.askCard(inbox.Request{Card: card.Card{Type: card.Approval, Title: "Run?"}, Confirm: true}, time.Minute)
		w.run(time.Second)
		id := w.approve(app, 0)
		if early := app.cards.Outcome(id); early != "" || !c.Answer.Yes {
			t.Fatalf("before the caller confirmed, the outcome is %q and the answer %+v, want no outcome and a yes", early, c.Answer)
		}
		if said != "nothing" {
			w.computer(func() { w.m.Confirm(c.Answer, said) })
		}
		w.run(time.Minute)
		if app.cards.Outcome(id) != want {
			t.Errorf("the caller has said %s, and the phone hears %q", said, app.cards.Outcome(id))
		}
	}
}

func TestThePhoneIsToldWhyARequestHasEnded(t *testing.T) {
	w, app, _ := scenario(t)
	for want, cause := range map[string]error{"withdrawn": context.Canceled, "terminal": inbox.ErrAtTerminal, "expired": nil} {
		c := w.asked(inbox.PlainRequest{Text: "Run?"}, inbox.Options{})
		if cause != nil {
			w.computer(func() { w.m.Cancel(w.now, c.Call, cause) })
		}
		w.run(time.Minute)
		if app.cards.Ended(c.id) != want || len(app.cards.Cards()) > 0 {
			t.Errorf("the phone was given the reason %q, want %q and no cards left", app.cards.Ended(c.id), want)
		}
	}
}

// With RequirePush, a call fails unless the phone is connected or the relay reports that it can push to it.
func TestRequirePush(t *testing.T) {
	w, app, plain := scenario(t)
	required := inbox.Options{RequirePush: true, Phones: []inbox.Key{app.key}}
	w.setPage(app, closed)
	good := w.notify(5000, time.Minute, required)
	w.run(2 * time.Second)
	if !good.Done || good.Err != nil || good.rung[app].IsZero() {
		t.Fatalf("with a subscription: done %v, %v, want a success that has rung", good.Done, good.Err)
	}
	app.subscribed = false
	first := w.notify(10, time.Minute, required)
	w.run(2 * time.Second)
	second := w.asked(inbox.PlainRequest{Text: "Run?"}, required)
	if !errors.Is(first.Err, inbox.ErrCannotRing) || !first.stored[app] || !errors.Is(second.Err, inbox.ErrCannotRing) || second.stored[app] {
		t.Errorf("without a subscription: first %v, stored %v; second %v, stored %v; want ErrCannotRing for both, and only the first stored", first.Err, first.stored[app], second.Err, second.stored[app])
	}
	plain.subscribed = false
	online := w.notify(10, time.Minute, inbox.Options{RequirePush: true, Phones: []inbox.Key{plain.key}})
	w.run(15 * time.Second)
	if !online.Done || online.Err != nil {
		t.Errorf("a connected phone needs no push: done %v, %v", online.Done, online.Err)
	}

	w.reports = false
	w.outage(0)
	w.run(time.Minute)
	if c := w.asked(inbox.PlainRequest{Text: "Run?"}, required); !errors.Is(c.Err, inbox.ErrCannotRing) {
		t.Errorf("with a relay that does not report, Ask gave %v, want ErrCannotRing", c.Err)
	}
}

func TestAClockThatIsFarOffIsNamed(t *testing.T) {
	w, app, plain := scenario(t)
	plain.clock = 90 * time.Second
	w.requestList(plain)
	w.computer(func() { w.m.Stale(w.now, app.key, w.now.AddDate(0, 0, -8)) })
	w.run(time.Second)
	c := w.asked(inbox.PlainRequest{Text: "Run?"}, inbox.Options{})
	if want := []inbox.Warning{{Problem: inbox.PhoneClock, Phone: app.key, Offset: -8 * 24 * time.Hour}}; !slices.Equal(c.Warnings, want) {
		t.Errorf("the warnings are %+v, want %+v", c.Warnings, want)
	}
	if !w.shows(plain, c) {
		t.Error("a Skald app whose clock is 90 s ahead hides a card of 60 s")
	}
}

func TestChecksAreAnsweredAtOnceUntilTheyWouldMeetTheLimit(t *testing.T) {
	w, _, _ := scenario(t)
	began := w.now
	quick := 0
	for range 40 {
		var c *inbox.Call
		w.computer(func() { c = w.m.Check(w.now, time.Time{}, 0) })
		w.run(100 * time.Millisecond)
		if c.Done {
			quick++
		}
		for !c.Done {
			w.run(100 * time.Millisecond)
		}
	}
	if took := w.now.Sub(began); quick < 10 || took < time.Minute {
		t.Errorf("40 checks took %v, and %d were answered at once, want at least a minute and at least 10", took, quick)
	}
}
