//go:build unix

package ask

import (
	"context"
	"strings"

	"blindpost/internal/card"
	"blindpost/internal/inbox"
	"blindpost/internal/inbox/inboxtest"
	"blindpost/shared/client/skald"
)

// webApp is a phone that speaks cards, as the web app does.
type webApp struct {
	*phone
	state    inboxtest.Phone
	features []string
	// These are guarded by the phone's mutex.
	known bool // the computer has its features
	read  int  // how many notifications the test has seen
}

func (c *computer) pairApp(name string) *webApp { return c.pairAppWith(name, inboxtest.NoteFeatures) }

func (c *computer) pairAppWith(name string, features []string) *webApp {
	c.t.Helper()
	a := &webApp{features: features, phone: &phone{t: c.t, name: name, sleep: func() {}}}
	a.client = must(skald.NewClient(skald.ClientConfig{URL: "wss://" + c.relay.Address, Platform: skald.PlatformAndroid, Config: skald.Config{
		Store: &skald.MemoryStore{}, Dial: skald.DialOptions{TLSConfig: c.relay.TLS()}, OnEvent: a.handle,
	}}))
	c.t.Cleanup(func() { a.sleep() })
	c.pairPhone(a.phone)
	a.await("the first list", func() bool { return a.known })
	return a
}

func (a *webApp) handle(ctx context.Context, e skald.Event) {
	var replies []inboxtest.Payload
	switch e := e.(type) {
	case skald.Connected, skald.PresenceChange:
		request := a.state.ConnectedWithNotes()
		request.Body.(map[string]any)["features"] = a.features
		replies = append(replies, request)
	case skald.Message:
		replies = must(a.state.Receive(string(e.Payload.Kind), e.Payload.Body))
		a.keep(e.Payload)
	}
	for _, r := range replies {
		_ = a.client.Send(ctx, must(a.client.NewPayload(skald.Kind(r.Kind), r.Body)), r.Live) // the next connection repeats it
	}
}

func (a *webApp) keep(p skald.Payload) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.known = a.known || p.Kind == "inbox_state"
}

// nextNotification waits for the oldest one that the test has not seen.
func (a *webApp) nextNotification() inbox.Notification {
	a.t.Helper()
	a.await("a notification on "+a.name, func() bool { return len(a.state.Notes()) > a.read })
	n := a.state.Notes()[a.read]
	a.read++
	return inbox.Notification{Title: n.Title, Body: n.Body, Source: n.Source, Priority: n.Priority, URL: n.URL, Replace: n.Replace, Format: n.Format}
}

// request waits for the card whose title begins so.
func (a *webApp) request(title string) inboxtest.Request {
	a.t.Helper()
	return a.requestWhere(func(c *card.Card) bool { return strings.HasPrefix(c.Title, title) })
}

func (a *webApp) requestWhere(fits func(*card.Card) bool) (found inboxtest.Request) {
	a.t.Helper()
	eventually(a.t, "a card on "+a.name, func() bool {
		for _, found = range a.state.Cards() {
			if fits(found.Card) {
				return true
			}
		}
		return false
	})
	return found
}

// respond returns the id of the answer.
func (a *webApp) respond(r inboxtest.Request, response card.Response) string {
	answer := r.Answer(response)
	return a.send(skald.Kind(answer.Kind), answer.Body)
}

func (a *webApp) wantOutcome(id, want string) {
	a.t.Helper()
	eventually(a.t, "an outcome", func() bool { return a.state.Outcome(id) != "" })
	if got := a.state.Outcome(id); got != want {
		a.t.Errorf("the outcome is %s, want %s", got, want)
	}
}
