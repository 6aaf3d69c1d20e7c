package introduce

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/computer/daemon"
	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/internal/app/card"
	"blindpost/shared/client/skald"
)

// This file pairs phones with other computers, the hosts. A phone is shown a card that lists the hosts, and answers
// with public keys for each. Each host opens a pairing window for those keys and returns a token, with which the phone
// then pairs through the relay.

// busyHostWait is how long a phone that has answered waits for hosts at which another phone makes no progress.
const busyHostWait = 20 * time.Second

// pairing is the pairing of one phone with one host, while it is in progress.
type pairing struct {
	host  *host
	phone statefile.Phone
	// keys are the phone's keys for the host.
	keys card.PhoneKeys
	decision
	// token opens the host's pairing window.
	token string
}

// pairAll asks all phones at once, and returns when all pairings have ended.
func (in *introducer) pairAll(ctx context.Context) {
	var tasks []func()
	for _, phone := range in.chosen {
		var missing []*host
		for _, h := range in.connectedHosts() {
			known := h.reachablePhone(phone)
			switch {
			case known == nil:
				missing = append(missing, h)
			case len(in.decide(h, phone, false, in.replaced, h.isAgreed).remove) == 0:
				in.print("%s is already paired with %s.", phone.Name, h.title())
			default: // only the replacement is missing, and that needs no tap
				keys := card.PhoneKeys{Key: known.Key, Exchange: known.Exchange, Paired: true}
				tasks = append(tasks, func() { in.pairWithKeys(ctx, phone, []*host{h}, []card.PhoneKeys{keys}, func([]string) {}) })
			}
		}
		tasks = append(tasks, func() { in.introducePhone(ctx, phone, missing) })
	}
	var running sync.WaitGroup
	for _, task := range tasks {
		running.Go(task)
	}
	running.Wait()
}

// introducePhone shows a phone the card with the hosts, and pairs it with them. Hosts that were busy with another phone
// get a further card as soon as one of them is free.
func (in *introducer) introducePhone(ctx context.Context, phone statefile.Phone, hosts []*host) {
	for len(hosts) > 0 && ctx.Err() == nil {
		keys, acknowledge, err := in.askPhone(ctx, phone, hosts)
		if err != nil {
			if ctx.Err() == nil {
				in.note("%s: %v", phone.Name, err)
			}
			for _, h := range hosts {
				h.hasFailed.Store(true)
			}
			return
		}
		postponed := in.pairWithKeys(ctx, phone, hosts, keys, acknowledge)
		free, busy := in.reservations.reserve(ctx, postponed, 0)
		in.reservations.release(free...)
		hosts = slices.Concat(free, busy)
	}
}

// askPhone returns the phone's keys for each host, and the function that gives it the hosts' tokens.
func (in *introducer) askPhone(ctx context.Context, phone statefile.Phone, hosts []*host) (_ []card.PhoneKeys, acknowledge func([]string), _ error) {
	in.print("Open the app on %s, tap \"Pair\", and keep the app open.", phone.Name)
	options := daemon.Options{Phones: []string{phone.Name}, Warn: func(w ipc.Warning) { in.note("warning: %s", w.Text) }}
	answer, acknowledge, err := in.ownPhones.Introduce(ctx, in.cardFor(hosts), options)
	if errors.Is(err, ipc.ErrCannotShow) {
		return nil, nil, errors.New("its app is too old for this: update it. The web app comes from the relay, so first upgrade the relay " +
			"(and any separate copy of the app). Then close the app completely, and open it again")
	}
	if err != nil {
		return nil, nil, err
	}
	if !answer.Yes {
		acknowledge(nil)
		return nil, nil, errors.New("it has declined")
	}
	return answer.PhoneKeys(), acknowledge, nil
}

func (in *introducer) cardFor(hosts []*host) card.Card {
	c := card.Card{Type: card.Introduction, Blocks: []card.Block{{
		Type: card.Text,
		Text: "A computer that you pair can send you requests and notifications.\n\nPair only if you have just run blindpost pair yourself.",
	}}}
	var names []string
	for _, h := range hosts {
		names = append(names, h.name)
		c.Computers = append(c.Computers, h.onCard)
	}
	c.Title = fmt.Sprintf("%s wants to pair this phone with %s", in.settings.Computer, terminal.Enumerate(names, "and"))
	return c
}

// pairWithKeys gives each host the phone's keys for it, gives the phone the hosts' tokens, and waits for the results.
// It returns the hosts that it has left out because they are busy with another phone.
func (in *introducer) pairWithKeys(ctx context.Context, phone statefile.Phone, hosts []*host, keys []card.PhoneKeys, acknowledge func([]string)) (busy []*host) {
	taken, busy := in.reservations.reserve(ctx, hosts, busyHostWait)
	if len(busy) > 0 {
		in.note("another phone is still pairing with %s, so %s is asked again when that has ended.", titles(busy), phone.Name)
	}
	var pairings []*pairing
	for _, h := range taken {
		pairings = append(pairings, &pairing{host: h, phone: phone, keys: keys[slices.Index(hosts, h)]})
	}
	pairings = in.runStep(ctx, pairings, in.decideOnPresentPhones)
	pairings = in.confirmPairings(ctx, phone, pairings)
	for _, p := range pairings {
		in.remember(p.host, phone.Key) // first, because the command may be killed before it learns the result
	}
	pairings = in.runStep(ctx, pairings, in.sendKeys)
	tokens := make([]string, len(hosts))
	for _, p := range pairings {
		tokens[slices.Index(hosts, p.host)] = p.token
	}
	acknowledge(tokens)
	var finishing sync.WaitGroup
	for _, p := range pairings {
		finishing.Go(func() {
			if err := in.finishPairing(ctx, p); err != nil {
				in.fail(p.host, err)
			}
			in.reservations.release(p.host)
		})
	}
	finishing.Wait()
	return busy
}

// runStep runs a step for all pairings at once, and returns those for which it has succeeded. It reports the others,
// and releases their hosts.
func (in *introducer) runStep(ctx context.Context, pairings []*pairing, step func(context.Context, *pairing) error) []*pairing {
	succeeded := slices.Clone(pairings)
	var running sync.WaitGroup
	for i, p := range pairings {
		running.Go(func() {
			if err := step(ctx, p); err != nil {
				in.fail(p.host, err)
				in.reservations.release(p.host)
				succeeded[i] = nil
			}
		})
	}
	running.Wait()
	return slices.DeleteFunc(succeeded, func(p *pairing) bool { return p == nil })
}

// decideOnPresentPhones reads the host's phones again, because they may have changed while the card waited.
func (in *introducer) decideOnPresentPhones(ctx context.Context, p *pairing) error {
	h := p.host
	if err := in.refresh(ctx, h); err != nil {
		return err
	}
	// The phone's answer may show that the phone to replace is this very phone.
	isAgreed := func(key skald.PublicKey) bool { return h.isAgreed(key) && key != p.keys.Key }
	p.decision = in.decide(h, p.phone, !p.keys.Paired, in.replaced, isAgreed)
	if p.keys.Paired {
		return in.checkExistingPairing(h, p.phone, p.keys)
	}
	return nil
}

// confirmPairings returns the pairings that cannot make the phone count twice, and those that the user confirms.
func (in *introducer) confirmPairings(ctx context.Context, phone statefile.Phone, pairings []*pairing) []*pairing {
	var reasons []string
	for _, p := range pairings {
		if p.confirmationReason != "" {
			reasons = append(reasons, p.confirmationReason)
		}
	}
	if len(reasons) == 0 {
		return pairings
	}
	in.questionMu.Lock()
	in.printList("A phone that is paired twice counts twice for --approvals, so check these hosts:", reasons)
	isConfirmed := in.Confirm(ctx, fmt.Sprintf("Is %s a different phone from those, and may it pair there", phone.Name))
	in.questionMu.Unlock()
	return in.runStep(ctx, pairings, func(ctx context.Context, p *pairing) error {
		if p.confirmationReason != "" && !isConfirmed {
			return fmt.Errorf("%s was not paired, because that was not confirmed", phone.Name)
		}
		// The answer covers only the phones that the host had when the question was asked.
		before := p.host.Host
		if err := in.refresh(ctx, p.host); err != nil {
			return err
		}
		if hasGainedPhone(before, p.host.Host) {
			return errPhonesChanged
		}
		return nil
	})
}

// sendKeys gives the host the phone's keys. For new keys it waits for the token of the pairing window.
func (in *introducer) sendKeys(ctx context.Context, p *pairing) error {
	h := p.host
	introduction := ipc.Introduction{IntroducerID: in.id, KeyAtIntroducer: p.phone.Key, NameAtIntroducer: p.phone.Name,
		Key: p.keys.Key, Exchange: p.keys.Exchange, IsAlreadyPaired: p.keys.Paired}
	if p.takesName {
		introduction.Replaces = p.remove[0].Key
	}
	if p.keys.Paired {
		h.process.send(request{Pair: &introduction})
		return nil
	}
	var err error
	p.token, err = in.openWindow(ctx, h, introduction)
	if err != nil {
		in.remember(h) // without a token the phone cannot pair
	}
	return err
}

// openWindow has a host open a pairing window for new keys, and returns its token.
func (in *introducer) openWindow(ctx context.Context, h *host, introduction ipc.Introduction) (token string, _ error) {
	r, err := in.exchange(ctx, h, request{Pair: &introduction})
	switch {
	case err != nil:
		return "", err
	case r.Failure != "":
		return "", errors.New(r.Failure)
	case !isToken(r.Token):
		in.disconnect(h)
		return "", errUnreadable
	}
	return r.Token, nil
}

// awaitResult waits for the host's final reply to a pairing. That takes long only if the host has to wait for the phone.
func (in *introducer) awaitResult(ctx context.Context, p *pairing) (reply, error) {
	h := p.host
	r, err := h.process.receive(ctx, replyWait)
	known := h.Phone(p.keys.Key)
	needsPhone := known == nil || !known.IsReachable
	if errors.Is(err, errSilent) && needsPhone {
		in.note("still waiting for %s to pair with %s.", p.phone.Name, h.title())
		r, err = h.process.receive(ctx, pairingWait)
	}
	if err == nil && r.Host == nil {
		err = errors.New(strings.TrimSuffix("it has failed: "+r.Failure, ": "))
	}
	if err != nil {
		in.disconnect(h)
	}
	return r, err
}

// finishPairing waits for the result of a pairing, reports it, and completes the replacement.
func (in *introducer) finishPairing(ctx context.Context, p *pairing) error {
	h := p.host
	usesPasskeys := p.phone.Passkey != nil || slices.ContainsFunc(h.Phones, func(p daemon.HostPhone) bool { return p.HasPasskey })
	r, err := in.awaitResult(ctx, p)
	if err != nil {
		return err
	}
	h.update(*r.Host)
	in.remember(h)
	paired := h.reachablePhone(p.phone)
	if paired != nil {
		in.print("Paired %s with %s.", p.phone.Name, h.title())
	}
	if p.takesName {
		in.reportReplaced(h, p.remove[0])
	}
	if paired != nil && !paired.HasPasskey && usesPasskeys {
		in.note("%s has no passkey for %s: for --verify, enrol one with %s.", h.title(), p.phone.Name, h.advice("phones", "add-passkey", paired.Name))
	}
	if r.Failure != "" {
		return errors.New(r.Failure)
	}
	if paired == nil {
		return fmt.Errorf("the relay does not know %s there: unpair the host in the app's settings", p.phone.Name)
	}
	in.finishReplacement(ctx, h, p.phone)
	return nil
}
