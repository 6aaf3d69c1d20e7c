package costrun

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/app/card"
	"blindpost/internal/app/inbox"
	"blindpost/internal/app/inbox/inboxtest"
	"blindpost/internal/aws/cost"
	sk "blindpost/shared/client/skald"
)

// The sizes of a prompt's messages, before they are encrypted.
const (
	promptTitleBytes = 500
	promptBodyBytes  = 3000
	promptReplyBytes = 300 // of the fetch

	betweenPrompts = 4 * time.Minute
)

// promptsDay simulates a day in which a computer's phones take turns to answer a coding agent's permission prompts, and
// returns its AWS usage.
func promptsDay(t *testing.T) (use cost.Use) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, maxAge, nil)
		h, apps := s.newHouseholdOfApps()
		in, stop := h.asInbox()
		time.Sleep(time.Until(time.Now().Truncate(time.Hour).Add(2*time.Hour + scheduleOffset)))
		begin := time.Now()
		before := s.read()
		for n := range cost.PromptsADay {
			time.Sleep(time.Until(begin.Add(firstSession + time.Duration(n)*betweenPrompts)))
			apps[n%phones].prompt(in)
		}
		time.Sleep(time.Until(begin.Add(24 * time.Hour)))
		use = s.read().since(before)
		if use.Push.Publishes < phones*cost.PromptsADay {
			t.Errorf("%v pushes, want one for each prompt and phone", use.Push.Publishes)
		}
		stop()
		time.Sleep(time.Minute)
		if worst := s.log.problems(); worst != "" {
			t.Errorf("logged: %s", worst)
		}
	})
	use.Push.Requests = 0 // Web Push has no endpoints to ask for
	return use
}

// newHouseholdOfApps returns a household, and an app for each of its phones.
func (s *simulation) newHouseholdOfApps() (*household, []*app) {
	var apps []*app
	h := s.newHousehold(0, func() func(context.Context, sk.Event) {
		a := &app{t: s.t}
		apps = append(apps, a)
		return a.onEvent
	})
	apps = apps[1:] // the first is the agent's
	for i, a := range apps {
		a.client = h.phones[i]
	}
	return h, apps
}

// app is a phone that shows cards.
type app struct {
	t      *testing.T
	client *sk.Client // nil until it is paired
	cards  inboxtest.Phone
	// hasFetched limits a connection to one fetch, because the web app does not ask again for a text that is on its way.
	hasFetched bool
}

func (a *app) onEvent(ctx context.Context, e sk.Event) {
	if a.client == nil {
		return
	}
	switch e := e.(type) {
	case sk.Connected:
		a.hasFetched = false
		a.send(ctx, inboxtest.ConnectedWith(appFeatures))
	case sk.Message:
		replies, err := a.cards.Receive(string(e.Payload.Kind), e.Payload.Body)
		if err != nil {
			a.t.Errorf("a phone cannot read a message: %v", err)
		}
		if e.Live && len(replies) > 0 && !a.hasFetched {
			a.hasFetched = true
			a.send(ctx, replies...)
		}
	}
}

func (a *app) send(ctx context.Context, payloads ...inboxtest.Payload) {
	for _, out := range payloads {
		p, err := a.client.NewPayload(sk.Kind(out.Kind), out.Body)
		if err == nil {
			err = a.client.Send(ctx, p, out.Live)
		}
		if err != nil {
			a.t.Errorf("a phone cannot send: %v", err)
		}
	}
}

// prompt rings all phones. This one opens, gets the list, fetches the text, answers, and hears that its answer counts.
func (a *app) prompt(in *inbox.Service) {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, closeApp := context.WithTimeout(context.Background(), time.Hour)
	defer closeApp()
	request := question
	request.Card.Blocks = []card.Block{{Type: "code", Text: strings.Repeat("x", promptBodyBytes)}}
	running.Go(func() {
		if answer, err := in.Ask(ctx, request); err != nil || !answer.Yes {
			a.t.Errorf("Ask = %+v, %v, want a yes", answer, err)
		}
	})
	time.Sleep(20 * time.Second)
	running.Go(func() { _ = a.client.Run(ctx) }) // Ask would fail too
	time.Sleep(9 * time.Second)
	for _, shown := range a.cards.Cards() {
		a.send(ctx, shown.Answer(card.Response{Yes: true}))
	}
	time.Sleep(6 * time.Second)
}
