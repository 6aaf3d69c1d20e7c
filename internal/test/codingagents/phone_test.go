//go:build agents && linux

package codingagents

import (
	"fmt"
	"slices"
	"strings"

	"blindpost/internal/app/card"
	"blindpost/internal/app/inbox"
	"blindpost/internal/test/harness"
	"blindpost/shared/client/skald"
)

// phone adds the scenarios' assertions to the test phone. Their failures also print the terminals.
type phone struct {
	*harness.Phone
	c *computer
}

func pairPhone(c *computer) {
	c.phone = &phone{harness.NewPhone(c, harness.PhoneOptions{TLS: c.relay.TLS(), Patience: waitTimeout}), c}
	c.phone.Pair(c.start(*blindpost, "pair", "--relay", "wss://"+c.relay.Address+"/v1/ws", "--insecure", "--yes", "--name", "pocket"))
}

// card waits for an open request on the phone that contains all of these texts.
func (p *phone) card(texts ...string) (found harness.Request) {
	p.c.Helper()
	p.c.await(fmt.Sprintf("a card with %q", texts), func() bool {
		return slices.ContainsFunc(p.Requests(), func(r harness.Request) bool {
			found = r
			return !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(r.Body, text) })
		})
	})
	return found
}

var (
	yes    = card.Response{Yes: true}
	always = card.Response{Yes: true, Option: "always"}
)

func no(reason string) card.Response { return card.Response{Text: reason} }

func answers(each ...[]string) card.Response { return card.Response{Yes: true, Answers: each} }

// answer waits for the computer to say what the answer did, which has to be one of want.
func (p *phone) answer(r harness.Request, response card.Response, want ...inbox.Outcome) {
	p.c.Helper()
	ref := p.Respond(r, response)
	p.c.await("the outcome of an answer", func() bool { return p.Outcome(ref) != "" })
	if got := inbox.Outcome(p.Outcome(ref)); !slices.Contains(want, got) {
		p.c.fail("the answer to %q was %s, want %s", r.Card.Title, got, want)
	}
}

func (p *phone) countNotices(text string) (n int) {
	for _, notice := range p.Notes() {
		if strings.Contains(notice.Title+"\n"+notice.Body, text) {
			n++
		}
	}
	return n
}

func (p *phone) lastNotice(text string) harness.Note {
	for _, notice := range slices.Backward(p.Notes()) {
		if strings.Contains(notice.Body, text) {
			return notice
		}
	}
	return harness.Note{}
}

func (p *phone) notice(text string) {
	p.c.Helper()
	p.c.await("a notice with "+text, func() bool { return p.countNotices(text) > 0 })
}

// withdrawn waits for the end of a card.
func (p *phone) withdrawn(r harness.Request) {
	p.c.Helper()
	p.c.await("the end of the card "+r.Card.Title, func() bool {
		return !slices.ContainsFunc(p.Requests(), func(open harness.Request) bool { return open.ID == r.ID })
	})
}

// silentDuring fails if anything rings while do runs.
func (p *phone) silentDuring(do func()) {
	p.c.Helper()
	p.ringsDuring(0, do)
}

// ringsDuring checks that the phone gets exactly want stored messages, the kind that makes it ring,
// while do runs. A marker notification before and after ensures that all have arrived, and is not
// counted.
func (p *phone) ringsDuring(want int, do func()) {
	p.c.Helper()
	rings := func() int {
		mark := fmt.Sprint("mark ", p.countNotices("mark "))
		p.c.blindpost("notify", mark)
		p.notice(mark)
		stored := slices.DeleteFunc(p.Messages(), func(m skald.Message) bool { return m.Live })
		return len(stored)
	}
	before := rings()
	do()
	if n := rings() - before - 1; n != want {
		p.c.fail("the phone has rung %d times, want %d", n, want)
	}
}
