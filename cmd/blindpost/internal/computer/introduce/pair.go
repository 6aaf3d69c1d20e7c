package introduce

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/computer/daemon"
	"blindpost/internal/card"
)

var tokenPattern = regexp.MustCompile(`^[0-9a-f]{64}$`)

// tap is a phone's answer to its introduction.
type tap struct {
	phone       daemon.Phone
	hosts       []*host
	answer      daemon.Answer
	acknowledge func(tokens []string)
	err         error
}

// pairing is one phone with one host.
type pairing struct {
	host *host
	daemon.Introduction
	// position is that of the host in the card.
	position int
}

// pairAll asks all phones at once, and pairs them one after another, because a host has one pairing window.
func (in *introducer) pairAll(ctx context.Context) {
	taps := make(chan tap, len(in.chosen))
	asked := 0
	for _, phone := range in.chosen {
		missing := in.pairWithoutAsking(ctx, phone)
		if len(missing) == 0 || ctx.Err() != nil {
			continue
		}
		asked++
		shown := in.cardFor(missing)
		in.print("Open the app on %s, tap \"Pair\", and keep the app open.", phone.Name)
		options := daemon.Options{Phones: []string{phone.Name}, Warn: func(w daemon.Warning) { in.Note("warning: %s", w.Text) }}
		go func() {
			t := tap{phone: phone, hosts: missing}
			t.answer, t.acknowledge, t.err = in.Client.Introduce(ctx, shown, options)
			taps <- t
		}()
	}
	for range asked {
		in.pairAfter(ctx, <-taps)
	}
}

// pairWithoutAsking does what needs no tap, and returns the hosts that lack the phone.
func (in *introducer) pairWithoutAsking(ctx context.Context, phone daemon.Phone) (missing []*host) {
	for _, h := range in.ready() {
		p := h.working(phone)
		if p == nil {
			missing = append(missing, h)
			continue
		}
		known := pairing{host: h, Introduction: in.introduction(h, phone, card.PhoneKeys{Key: p.Key, Exchange: p.Exchange, Paired: true})}
		if h.Phone(known.Replaces) == nil {
			in.print("%s is already paired with %s.", phone.Name, h.title())
			continue
		}
		h.process.send(request{Pair: &known.Introduction})
		in.finish(ctx, phone, known)
	}
	return missing
}

func (in *introducer) cardFor(hosts []*host) card.Card {
	c := card.Card{Type: card.Introduction, Blocks: []card.Block{{
		Type: card.Text,
		Text: fmt.Sprintf("A computer that you pair can send you requests and notifications.\n\nPair only if you have just run blindpost pair on %s.", in.settings.Computer),
	}}}
	var names []string
	for _, h := range hosts {
		names = append(names, h.name)
		c.Computers = append(c.Computers, card.Computer{Name: h.name, Key: h.Key.Hex(), Exchange: h.Exchange.Hex()})
	}
	c.Title = fmt.Sprintf("%s wants to pair this phone with %s", in.settings.Computer, terminal.Enumerate(names, "and"))
	return c
}

func (in *introducer) introduction(h *host, phone daemon.Phone, keys card.PhoneKeys) daemon.Introduction {
	return daemon.Introduction{By: in.id, As: phone.Key, Name: phone.Name, Key: keys.Key, Exchange: keys.Exchange, Paired: keys.Paired,
		Replaces: in.replaces(h, phone)}
}

// pairAfter opens the windows for a phone that has answered, gives it their tokens, and waits until it has used them.
func (in *introducer) pairAfter(ctx context.Context, t tap) {
	if t.err == nil && !t.answer.Yes {
		t.acknowledge(nil)
		t.err = errors.New("it has declined")
	}
	if errors.Is(t.err, daemon.ErrCannotShow) {
		t.err = errors.New("its app is too old for this: update it, by closing the web app completely and opening it again")
	}
	if t.err != nil {
		if ctx.Err() == nil {
			in.Note("%s: %v", t.phone.Name, t.err)
		}
		for _, h := range t.hosts {
			h.hasFailed = true
		}
		return
	}
	pairings := in.allowed(ctx, t)
	for _, p := range pairings {
		p.host.process.send(request{Pair: &p.Introduction})
	}
	tokens := make([]string, len(t.hosts))
	var open []pairing
	for _, p := range pairings {
		if !p.Paired {
			tokens[p.position] = in.awaitToken(ctx, p.host)
		}
		if p.Paired || tokens[p.position] != "" {
			open = append(open, p)
		}
	}
	t.acknowledge(tokens)
	for _, p := range open {
		in.finish(ctx, t.phone, p)
	}
}

// allowed returns the pairings that cannot make a phone count twice, or that the user has agreed to.
func (in *introducer) allowed(ctx context.Context, t tap) (pairings []pairing) {
	var doubtful []pairing
	var doubts []string
	for i, keys := range t.answer.PhoneKeys() {
		h := t.hosts[i]
		if h.process == nil {
			continue
		}
		p := pairing{host: h, Introduction: in.introduction(h, t.phone, keys), position: i}
		if keys.Paired {
			if err := in.checkClaim(h, t.phone, keys); err != nil {
				in.fail(h, err)
				continue
			}
		} else if doubt := in.doubt(h, t.phone); doubt != "" {
			doubtful = append(doubtful, p)
			doubts = append(doubts, doubt)
			continue
		}
		pairings = append(pairings, p)
	}
	if len(doubtful) == 0 {
		return pairings
	}
	in.show("A phone that is paired twice counts twice for --approvals, so check these hosts:", doubts)
	if in.Confirm(ctx, fmt.Sprintf("Is %s another phone than those, and may it pair there", t.phone.Name)) {
		return append(pairings, doubtful...)
	}
	for _, p := range doubtful {
		in.fail(p.host, fmt.Errorf("%s was not paired, because that was not confirmed", t.phone.Name))
	}
	return pairings
}

// awaitToken returns "" if the host has opened no window.
func (in *introducer) awaitToken(ctx context.Context, h *host) string {
	r, err := h.process.receive(ctx)
	switch {
	case err != nil:
		in.drop(h, err)
	case r.Failure != "":
		in.fail(h, errors.New(r.Failure))
	case !tokenPattern.MatchString(r.Token):
		in.drop(h, errors.New("its answer cannot be read"))
	default:
		return r.Token
	}
	return ""
}

// finish waits for the host's last word on a pairing, and reports it.
func (in *introducer) finish(ctx context.Context, phone daemon.Phone, p pairing) {
	h := p.host
	r, err := h.process.receive(ctx)
	if err == nil && r.Host == nil {
		// Without its present phones, nothing can be decided about the next one.
		err = errors.New(strings.TrimSuffix("it has failed: "+r.Failure, ": "))
	}
	if err != nil {
		in.drop(h, err)
		return
	}
	before := h.Host
	h.Host = *r.Host
	h.hasChanged = h.hasChanged || !slices.EqualFunc(before.Phones, h.Phones, func(a, b daemon.HostPhone) bool { return a.Key == b.Key })
	paired := h.working(phone)
	if paired != nil {
		in.print("Paired %s with %s.", phone.Name, h.title())
	}
	if old := before.Phone(p.Replaces); old != nil && h.Phone(old.Key) == nil {
		in.print("Removed the earlier %s from %s.", old.Name, h.title())
	} else if old != nil {
		in.Note("%s still has the earlier %s.", h.title(), old.Name)
	}
	if r.Failure != "" {
		in.fail(h, errors.New(r.Failure))
	} else if paired == nil {
		in.fail(h, fmt.Errorf("the relay does not know %s there: unpair the host in the app's settings", phone.Name))
	}
	usesPasskeys := phone.Passkey != nil || slices.ContainsFunc(before.Phones, func(p daemon.HostPhone) bool { return p.HasPasskey })
	if paired != nil && !paired.HasPasskey && usesPasskeys {
		in.Note("%s has no passkey for %s: for --verify, enrol one with %s.", h.title(), phone.Name, h.advice("phones", "add-passkey", paired.Name))
	}
}
