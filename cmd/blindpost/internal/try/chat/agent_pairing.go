package chat

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/shared/client/skald"
)

func (a *agentChat) ownCommands() []chatCommand {
	return []chatCommand{
		{"to", "N TEXT", "send TEXT to client N only; `/to N` alone does so with all further lines, until `/to all`", false, a.sendTo},
		{"clients", "", "list the paired clients", true, a.listClients},
		{"pair", "", "show a new pairing code", false, a.pair},
		{"allow", "N", "authorize client N, like answering `y`", true, a.allowCommand},
		{"deny", "N", "deny client N, like answering `n`", true, a.denyCommand},
		{"revoke", "N", "revoke client N, and delete the messages that the relay holds for it", true, a.revoke},
		{"digits", "N", "show the digits of client N again, to compare them with those that it shows", true, a.showDigits},
		{"confirm", "N", "show the digits in the Skald app of client N, as an approval card", false, a.confirm},
		{"forget", "N", "remove the unauthorized client N from the list; later clients are renumbered", true, a.forget},
	}
}

// pair opens a pairing window at the relay and shows its code.
func (a *agentChat) pair(ctx context.Context, _ string) {
	ctx, cancel := context.WithTimeout(ctx, relayTimeout)
	defer cancel()
	p, err := a.agent.StartPairing(ctx, 0)
	if err != nil {
		a.screen.Warn("No pairing code: %s. /pair tries again.", dial.Explain(err))
		return
	}
	code, err := p.QR.Marshal()
	if err != nil {
		a.screen.Warn("No pairing code: %s.", dial.Explain(err))
		return
	}
	a.screen.ShowQR(string(code))
	a.screen.Note("Scan this with a Skald app, or run `blindpost client` and paste this line there:\n")
	a.screen.Print("%s", code)
	a.screen.Note("\nThe code is valid for one client, until %s. /pair shows a new one.", p.Expires.Local().Format("15:04"))
	if onThisComputer(p.QR.RelayURL) {
		a.screen.Note("It has a loopback address, so it works on this computer only. For a phone, start the agent with --public-url wss://NAME.")
	}
	a.timer = time.After(time.Until(p.Expires))
}

// tick runs when the pairing code has expired.
func (a *agentChat) tick(context.Context) {
	a.screen.Note("The pairing code has expired. /pair shows a new one.")
}

// onPairingRequest handles a client that has come through a pairing window.
func (a *agentChat) onPairingRequest(ctx context.Context, r skald.PairingRequest) {
	key := r.Peer.Key
	if r.Expected {
		a.timer = nil // the code on the screen was used
	}
	switch {
	case r.Peer.Status == skald.StatusAuthorized:
		a.screen.Note("%s has paired again.", terminal.Capital(a.who(key)))
	case a.allowAll && skald.TrustRelay(ctx, r) == skald.AllowUncompared:
		a.allow(ctx, key, a.agent.ApproveUncompared)
	case a.questionIndex(key) < 0:
		a.questions = append(a.questions, question{PairingRequest: r})
		if len(a.questions) > 1 {
			a.screen.Note("Client %d wants in, too. You will be asked after you have decided about client %d.",
				a.number(key), a.number(a.questions[0].Peer.Key))
			return
		}
		a.ask()
	default:
		a.checkReportedKeys(key, r.Fingerprint)
	}
}

// questionIndex returns the index of the question about a client, or -1.
func (a *agentChat) questionIndex(key skald.PublicKey) int {
	return slices.IndexFunc(a.questions, func(q question) bool { return q.Peer.Key == key })
}

// checkReportedKeys compares newly reported keys of a client with those of its open question. If they
// differ, it is unknown which digits the user is comparing, so the user must type the digits
// instead of "yes".
func (a *agentChat) checkReportedKeys(key skald.PublicKey, f skald.Fingerprint) {
	i := a.questionIndex(key)
	if i < 0 || a.questions[i].Fingerprint == f {
		return
	}
	a.questions[i].Fingerprint = f
	a.questions[i].changed = true
	a.screen.Warn("Careful: the relay has just reported different keys for client %d. At least one of its reports is false.", a.number(key))
	if i == 0 {
		a.ask()
	}
}

// ask prints the first open pairing request. The user must compare its "digits", the fingerprint of both ends' keys,
// with those on the client, which detects a relay that has substituted its own keys.
func (a *agentChat) ask() {
	if len(a.questions) == 0 {
		return
	}
	q := &a.questions[0]
	q.shown = time.Now()
	n := a.number(q.Peer.Key)
	if q.changed {
		a.screen.Print("Client %d wants in, and its keys have changed. Type all 30 digits as the client shows them, or n to turn it away.", n)
		a.screen.Note("A Skald app shows no digits: turn it away, and pair again with /pair.")
		return
	}
	if !q.Expected {
		a.screen.Warn("Careful: you have no active pairing code for this client.")
	}
	if q.Former == skald.StatusRevoked || q.Former == skald.StatusDenied {
		a.screen.Warn("Careful: client %d was %s before.", n, statusWords[q.Former])
	}
	a.screen.Print("Client %d wants in. Compare these digits with those that it shows:\n\n    %s\n\nAre they the same: y or n?", n, q.Fingerprint)
	a.screen.Note("A Skald app shows no digits, only its key (Settings, My key), which begins with %.12s here. If that matches, answer y and keep the app open: when it shows an approval card with these digits, its keys are right. Until then, do not trust its messages.",
		q.Peer.Key.Hex())
}

// answer treats a line as the answer to the first open question, and returns false if there is
// none. While a question is open, no line is sent to the clients, because it may be a mistyped
// answer.
func (a *agentChat) answer(ctx context.Context, l line) bool {
	if len(a.questions) == 0 {
		return false
	}
	q := a.questions[0]
	n := a.number(q.Peer.Key)
	text := strings.ToLower(strings.Join(strings.Fields(l.text), ""))
	digits := strings.ReplaceAll(q.Fingerprint.String(), " ", "")
	if !a.interactive && !slices.Contains([]string{"y", "yes", "n", "no", digits}, text) {
		a.failed++ // in piped input, the line was meant as a message
	}
	switch {
	case l.at.Before(q.shown):
		a.screen.Warn("You typed that before this question appeared, so it does not count:")
		a.ask()
	case text == "n" || text == "no":
		a.deny(ctx, q.Peer.Key)
	case text == digits:
		a.allowCompared(ctx, q)
	case q.changed:
		a.screen.Warn("These are not the digits of client %d. Type all 30 as it shows them, or n.", n)
	case text == "y" || text == "yes":
		a.allowCompared(ctx, q)
	default:
		a.screen.Warn("This was not sent to anyone, because client %d is waiting for your answer: are its digits the same, y or n? (/digits %d shows them again; /to sends a line meanwhile.)", n, n)
	}
	return true
}

// removeQuestion takes a client off the list of questions.
func (a *agentChat) removeQuestion(key skald.PublicKey) {
	a.questions = slices.DeleteFunc(a.questions, func(q question) bool { return q.Peer.Key == key })
}

// allowCompared authorizes a client whose digits the user has confirmed.
func (a *agentChat) allowCompared(ctx context.Context, q question) {
	a.allow(ctx, q.Peer.Key, func(ctx context.Context, key skald.PublicKey) error {
		err := a.agent.Approve(ctx, key, q.Fingerprint)
		if !errors.Is(err, skald.ErrFingerprint) {
			a.unconfirmed[key] = true
		}
		return err
	})
}

// allow lets a client in, and asks the next question.
func (a *agentChat) allow(ctx context.Context, key skald.PublicKey, approve func(context.Context, skald.PublicKey) error) {
	ctx, cancel := context.WithTimeout(ctx, relayTimeout)
	defer cancel()
	err := approve(ctx, key)
	if errors.Is(err, skald.ErrFingerprint) {
		// The keys have changed, and the event that says so has not been handled yet.
		f, _ := a.agent.Fingerprint(key)
		a.checkReportedKeys(key, f)
		return
	}
	a.removeQuestion(key)
	if a.confirmed(err) {
		a.screen.Note("%s (key %s) is in.", terminal.Capital(a.who(key)), shownKey(key))
	}
	a.ask()
}

// deny turns a client away, and asks the next question.
func (a *agentChat) deny(ctx context.Context, key skald.PublicKey) {
	a.removeQuestion(key)
	defer a.ask()
	ctx, cancel := context.WithTimeout(ctx, relayTimeout)
	defer cancel()
	if err := a.agent.Reject(ctx, key); err != nil {
		a.screen.Warn("%s.", terminal.Capital(dial.Explain(err)))
		return
	}
	a.screen.Note("%s is turned away.", terminal.Capital(a.who(key)))
}

// confirmed reports whether the relay has confirmed a decision, and warns if it has not.
func (a *agentChat) confirmed(err error) bool {
	if err != nil {
		a.screen.Warn("Saved, but the relay has not confirmed it: %s. The agent will retry on its next connection.", dial.Explain(err))
	}
	return err == nil
}

func (a *agentChat) allowCommand(ctx context.Context, rest string) {
	p, ok := a.client(rest)
	i := a.questionIndex(p.Key)
	switch {
	case !ok:
	case p.Status == skald.StatusAuthorized:
		a.screen.Warn("%s is already authorized.", terminal.Capital(a.who(p.Key)))
	case i == 0 && !a.questions[0].changed:
		a.allowCompared(ctx, a.questions[0])
	case i >= 0:
		q := a.questions[i]
		a.questions = slices.Insert(slices.Delete(a.questions, i, i+1), 0, q)
		a.ask()
	default:
		// Its digits were not shown yet, or long ago.
		f, _ := a.agent.Fingerprint(p.Key)
		r := skald.PairingRequest{Peer: p, Fingerprint: f, Former: p.Status}
		a.questions = slices.Insert(a.questions, 0, question{PairingRequest: r})
		a.ask()
	}
}

func (a *agentChat) showDigits(_ context.Context, rest string) {
	if p, ok := a.client(rest); ok {
		f, _ := a.agent.Fingerprint(p.Key)
		a.screen.Print("%s: %s", terminal.Capital(a.who(p.Key)), f)
	}
}

// forget takes a client off the list.
func (a *agentChat) forget(_ context.Context, rest string) {
	p, ok := a.client(rest)
	switch {
	case !ok:
	case p.Status == skald.StatusAuthorized:
		a.screen.Warn("%s is still authorized: /revoke it first.", terminal.Capital(a.who(p.Key)))
	default:
		name := terminal.Capital(a.who(p.Key))
		if err := a.agent.Forget(p.Key); err != nil {
			a.screen.Warn("%s.", terminal.Capital(dial.Explain(err)))
			return
		}
		a.removeQuestion(p.Key)
		a.screen.Note("%s is forgotten.", name)
		a.ask()
	}
}

func (a *agentChat) denyCommand(ctx context.Context, rest string) {
	if key, ok := a.clientWithStatus(rest, skald.StatusPending, "is not waiting for approval"); ok {
		a.deny(ctx, key)
	}
}

func (a *agentChat) revoke(ctx context.Context, rest string) {
	if key, ok := a.clientWithStatus(rest, skald.StatusAuthorized, "is not authorized"); ok {
		a.revokeKey(ctx, key)
	}
}

// clientWithStatus looks up a client by its number. If the client does not have the given status, it
// prints a warning that contains wrong, and returns false.
func (a *agentChat) clientWithStatus(rest string, status skald.Status, wrong string) (skald.PublicKey, bool) {
	p, ok := a.client(rest)
	if ok && p.Status != status {
		a.screen.Warn("%s %s: it is %s.", terminal.Capital(a.who(p.Key)), wrong, statusWords[p.Status])
		return p.Key, false
	}
	return p.Key, ok
}

func (a *agentChat) revokeKey(ctx context.Context, key skald.PublicKey) {
	a.dropCard(key)
	if a.to == key {
		a.to = skald.PublicKey{}
	}
	ctx, cancel := context.WithTimeout(ctx, relayTimeout)
	defer cancel()
	if a.confirmed(a.agent.Revoke(ctx, key)) {
		a.screen.Note("%s is out: it is disconnected, and the relay has deleted its stored messages.", terminal.Capital(a.who(key)))
	}
}

// client finds a client by its number, and warns if there is none.
func (a *agentChat) client(number string) (skald.Peer, bool) {
	peers := a.agent.Peers()
	n, err := strconv.Atoi(number)
	if err != nil || n < 1 || n > len(peers) {
		a.mistake("Which client? Give its number: /clients lists them.")
		return skald.Peer{}, false
	}
	return peers[n-1], true
}

// sendTo sends one line to one client, or chooses who gets the following ones.
func (a *agentChat) sendTo(ctx context.Context, rest string) {
	number, text, _ := strings.Cut(rest, " ")
	if number == "all" {
		a.to = skald.PublicKey{}
		a.screen.Note("What you type goes to all clients.")
		return
	}
	p, ok := a.client(number)
	switch {
	case !ok:
	case p.Status != skald.StatusAuthorized:
		a.fail("%s cannot receive messages: it is %s.", terminal.Capital(a.who(p.Key)), statusWords[p.Status])
	case text == "":
		a.to = p.Key
		a.screen.Note("What you type goes to %s only. /to all ends that.", a.who(p.Key))
	default:
		a.sayTo(ctx, p.Key, strings.TrimSpace(text), false)
	}
}

var statusWords = map[skald.Status]string{
	skald.StatusPending:    "waiting for approval",
	skald.StatusAuthorized: "allowed",
	skald.StatusDenied:     "turned away",
	skald.StatusRevoked:    "revoked",
}

func (a *agentChat) listClients(context.Context, string) {
	peers := a.agent.Peers()
	if len(peers) == 0 {
		a.screen.Print("No client has paired yet. /pair shows a pairing code.")
		return
	}
	var b strings.Builder
	for i, p := range peers {
		status := statusWords[p.Status]
		if p.Status == skald.StatusAuthorized && a.online[p.Key] {
			status += ", online"
		}
		fmt.Fprintf(&b, "%3d  key %s  %-22s paired %s  %s\n", i+1, shownKey(p.Key), status,
			p.PairedAt.Local().Format("2006-01-02 15:04"), a.names[p.Key])
	}
	a.screen.Print("%s", strings.TrimRight(b.String(), "\n "))
}
