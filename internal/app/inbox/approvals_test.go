package inbox_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"blindpost/internal/app/card"
	"blindpost/internal/app/inbox"
	"blindpost/internal/app/inbox/inboxtest"
	"blindpost/internal/app/passkey/passkeytest"
)

// guardScenario simulates a connected computer with two open web apps that support multiple approvals and passkeys.
func guardScenario(t *testing.T) (w *world, ann, bob *device) {
	w = newWorld(1, t.Fatalf)
	ann = w.addGuardPhone()
	bob = w.addGuardPhone()
	w.connect()
	w.setPage(ann, visible)
	w.setPage(bob, visible)
	w.run(time.Second)
	return w, ann, bob
}

var needsTwo = inbox.Request{Card: card.Card{Type: card.Approval, Title: "Drop the table?", Approvals: 2}}

func TestARequestEndsWhenTooFewPhonesAreLeft(t *testing.T) {
	w, ann, bob := guardScenario(t)
	c := w.askCard(needsTwo, time.Hour)
	w.run(time.Second)
	yes := w.approve(ann, 0)
	bob.removed = true
	w.computer(w.setPhones)
	w.run(time.Second)
	if _, ok := errors.AsType[*inbox.UnapprovableError](c.Err); !ok || ann.cards.Outcome(yes) != "lapsed" {
		t.Errorf("the request ended with %v, and the phone is told %q, want an UnapprovableError and lapsed", c.Err, ann.cards.Outcome(yes))
	}
}

func TestARequestFailsIfItIsRefusedForAPhoneThatItNeeds(t *testing.T) {
	w, _, bob := guardScenario(t)
	bob.refusing = true
	c := w.askCard(needsTwo, time.Hour)
	w.run(time.Second)
	if !errors.Is(c.Err, errRefused) || !slices.Equal(problems(c), []inbox.Problem{inbox.NotAccepted}) {
		t.Errorf("the request ended with %v and the warnings %v, want errRefused and NotAccepted", c.Err, c.Warnings)
	}
}

func TestOlderAppsAreNotAskedForOneOfSeveralApprovals(t *testing.T) {
	w, _, _ := scenario(t)
	c := w.askCard(needsTwo, time.Hour)
	w.run(time.Second)
	e, ok := errors.AsType[*inbox.UnapprovableError](c.Err)
	if !ok || len(e.Obstacles) != 2 || len(c.rung) > 0 {
		t.Errorf("the request ended with %+v and rang %d phones, want an UnapprovableError with 2 obstacles and no ring", c.Err, len(c.rung))
	}
}

func TestTheSecondPhoneRingsAgainAlthoughTheFirstHasAnswered(t *testing.T) {
	w, ann, bob := guardScenario(t)
	w.setPage(bob, closed)
	c := w.askCard(needsTwo, time.Hour)
	w.run(time.Second)
	w.fromPhone(ann, inboxtest.Opened(c.id))
	w.approve(ann, 0)
	w.setPage(ann, closed)
	w.run(10 * time.Minute)
	if ann.pushes != 0 || bob.pushes != 2 {
		t.Errorf("the first phone has %d pushes, and the second %d, want 0 and 2", ann.pushes, bob.pushes)
	}
}

func TestThePhoneWithThePasskeyRingsAgainAlthoughAnotherHasOpenedTheRequest(t *testing.T) {
	w, ann, bob := guardScenario(t)
	w.m.SetPasskey(bob.key, passkeytest.New().Key())
	w.setPage(bob, closed)
	c := w.askCard(inbox.Request{Card: card.Card{Type: card.Approval, Title: "Drop the table?", Verify: true}}, time.Hour)
	w.run(time.Second)
	w.fromPhone(ann, inboxtest.Opened(c.id))
	w.run(10 * time.Minute)
	if bob.pushes != 2 {
		t.Errorf("the phone with the passkey got %d pushes, want 2", bob.pushes)
	}
}
