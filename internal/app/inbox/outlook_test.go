package inbox_test

import (
	"errors"
	"testing"
	"time"

	"blindpost/internal/app/card"
	"blindpost/internal/app/inbox"
)

// A notification for a forgotten phone stays in the outbox for a week, and must not delay every caller until then.
func TestTheOutlookDoesNotWaitForAForgottenPhone(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	known, forgotten := inbox.Key{1}, inbox.Key{2}
	m := inbox.NewMachine(inbox.Config{}, now)
	m.SetPhones([]inbox.Key{known, forgotten})
	m.Connected(now, inbox.Link{Reports: true})
	must(m.Notify(now, time.Time{}, routine, inbox.Options{Queue: true}))
	m.Check(now, time.Time{}, time.Second)
	sent := m.Step(now).Send
	m.Queried(now, inbox.Report{Phones: []inbox.PhoneState{{Key: known, Online: true}}}, nil)
	if o := m.Outlook(now, nil); !o.Pending {
		t.Errorf("before the relay has stored anything the outlook is %+v, want it pending", o)
	}
	for _, msg := range sent {
		var result inbox.Result
		if msg.To == forgotten {
			result = inbox.Result{Err: errors.New("not found"), NotFound: true}
		}
		m.Stored(now, msg, result)
	}
	m.Step(now)
	if o := m.Outlook(now, nil); o.Pending || o.AllLost || len(o.Lost) != 1 || o.Lost[0].Phone != forgotten {
		t.Errorf("the outlook is %+v, want nothing pending, and only the forgotten phone lost", o)
	}
}

func TestTheAnswerToAnEarlierQueryDoesNotHideAnEndedSubscription(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	key := inbox.Key{1}
	m := inbox.NewMachine(inbox.Config{}, now)
	m.SetPhones([]inbox.Key{key})
	m.Connected(now, inbox.Link{Reports: true})
	subscribed := inbox.Report{Phones: []inbox.PhoneState{{Key: key}}}

	m.Check(now, time.Time{}, time.Second)
	m.Step(now)
	m.Pushed(now, inbox.Report{Phones: []inbox.PhoneState{{Key: key, Push: inbox.SubscriptionGone}}})
	m.Queried(now, subscribed, nil)
	if o := m.Outlook(now, nil); len(o.Lost) != 1 {
		t.Errorf("after a query that the report of the push has overtaken, the outlook is %+v, want the phone lost", o)
	}

	m.Check(now, time.Time{}, time.Second)
	m.Step(now)
	m.Queried(now, subscribed, nil)
	if o := m.Outlook(now, nil); len(o.Lost) != 0 {
		t.Errorf("after a later query the outlook is %+v, want no phone lost", o)
	}
}

func TestTheOutlookNamesEveryCauseOfSilence(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	key := inbox.Key{1}
	for _, test := range []struct {
		state  inbox.PhoneState
		result inbox.Result
		want   inbox.Problem
	}{
		{state: inbox.PhoneState{Push: inbox.PushFailing}, want: inbox.PushFailing},
		{state: inbox.PhoneState{Push: inbox.NoProvider}, want: inbox.NoProvider},
		{state: inbox.PhoneState{Push: inbox.NoSubscription}, want: inbox.NoSubscription},
		{state: inbox.PhoneState{Push: inbox.SubscriptionGone}, want: inbox.SubscriptionGone},
		{result: inbox.Result{Err: errors.New("the mailbox is full")}, want: inbox.NotAccepted},
		{result: inbox.Result{Err: inbox.ErrNotConnected}},
		{state: inbox.PhoneState{Push: inbox.PushFailing, Online: true}},
	} {
		m := inbox.NewMachine(inbox.Config{}, now)
		m.SetPhones([]inbox.Key{key})
		m.Connected(now, inbox.Link{Reports: true})
		must(m.Notify(now, time.Time{}, routine, inbox.Options{Queue: true}))
		m.Stored(now, m.Step(now).Send[0], test.result)
		test.state.Key = key
		m.Pushed(now, inbox.Report{Phones: []inbox.PhoneState{test.state}})
		o := m.Outlook(now, nil)
		var got inbox.Problem
		if o.AllLost {
			got = o.Lost[0].Problem
		}
		if got != test.want {
			t.Errorf("after %+v and %+v the outlook is %+v, want the problem %q", test.result, test.state, o, test.want)
		}
	}
}

// The relay's refusal of a request can overtake its answer to the query about the phones.
func TestARequestThatAllPhonesMissWarnsOfAForgottenPhone(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	m := inbox.NewMachine(inbox.Config{}, now)
	m.SetPhones([]inbox.Key{{1}})
	m.Connected(now, inbox.Link{Reports: true})
	c := must(m.Ask(now, time.Time{}, "id", inbox.Request{Card: card.Card{Type: card.Approval, Title: "Deploy?"}}))
	for _, msg := range m.Step(now).Send {
		m.Stored(now, msg, inbox.Result{Err: errors.New("not found"), NotFound: true})
	}
	m.Step(now)
	if c.Err == nil || len(c.Warnings) != 1 || c.Warnings[0].Problem != inbox.UnknownToRelay {
		t.Errorf("the call has ended with %v and the warnings %+v, want an error and %s", c.Err, c.Warnings, inbox.UnknownToRelay)
	}
}
