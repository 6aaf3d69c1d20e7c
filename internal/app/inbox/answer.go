package inbox

import (
	"encoding/json"
	"slices"
	"time"

	"blindpost/internal/app/card"
	"blindpost/internal/app/passkey"
)

// This file decides what a phone's answer does to a request, and queues the acknowledgement that tells the phone.
// Acknowledgements are live messages, which the relay forwards without storing, so they can be lost. An introduction is
// a request that the phone pair with further computers.

const (
	// livePause is how long no live message is sent after the relay has refused or lost one. The relay does not say
	// which one, so all acknowledgements sent within the last livePause are resent, at most ackTries times each.
	livePause = 10 * time.Second
	ackTries  = 8
	// maxAcks is how many answers of a phone are remembered, so that a copy gets the same acknowledgement.
	maxAcks = 256
	// maxUndecided is how many requests are saved, so that a later process can say that an answer is too late.
	maxUndecided = 32
	// confirmWait is how long the caller of a request with Request.Confirm may take to call [Machine.Confirm].
	confirmWait = 10 * time.Second
	// introductionWait replaces it for an introduction, which may wait for a person and for other phones.
	introductionWait = time.Hour
)

// ack is the acknowledgement of an answer. ref is the id of the answer's payload, and request that of the request.
type ack struct {
	ref, request string
	// outcome is empty until the caller has confirmed, at the latest at confirmBy.
	outcome   Outcome
	confirmBy time.Time
	// tokens open the pairing windows of an introduction.
	tokens []string

	due   bool
	sent  time.Time
	tries int
}

func (a *ack) ready() bool { return a.due && a.outcome != "" }

// answer is a response in any of the kinds that phones send.
type answer struct {
	card.Response
	RequestID string `json:"request_id"`
	Hash      string `json:"hash"`
	// Assertion signs a yes, and Credential answers an enrolment.
	Assertion  *passkey.Assertion  `json:"assertion"`
	Credential *passkey.Credential `json:"credential"`
	// plainFor is the type of card that one of Skald's responses is for. It is empty for an inbox_answer.
	plainFor card.Type
	// malformed says that the answer names a request but no decision.
	malformed bool
}

// IsAnswer reports whether a payload of this kind can settle a request.
func IsAnswer(kind string) bool {
	switch kind {
	case kindAnswer, kindApprovalResponse, kindClarificationResponse, kindElicitationResponse:
		return true
	}
	return false
}

func (m *Machine) receiveAnswer(now time.Time, p *phone, in Payload) {
	if i := slices.IndexFunc(p.acks, func(a *ack) bool { return a.ref == in.ID }); i >= 0 {
		p.acks[i].due = true
		return
	}
	var a answer
	if in.Kind == kindAnswer {
		a.malformed = json.Unmarshal(in.Body, &a) != nil
	} else {
		a = readPlainResponse(in)
	}
	k := &ack{ref: in.ID, request: a.RequestID, outcome: Late, due: true}
	p.acks = append(p.acks[max(0, len(p.acks)-maxAcks+1):], k)
	i := slices.IndexFunc(m.calls, func(c *Call) bool { return c.request != nil && c.request.id == a.RequestID })
	if i < 0 {
		// The request is not open here. Another process with a copy of this identity may have asked it and accepted this
		// very answer, so the answer is only called late if we know the request.
		if !slices.Contains(m.finished, a.RequestID) && !slices.Contains(m.undecided, a.RequestID) {
			k.outcome = Unknown
		}
		return
	}
	c := m.calls[i]
	v := m.outcomeOf(now, c, p, a)
	k.outcome = v.outcome
	if v.unverified != nil {
		m.addWarning(c, Warning{Problem: Unverified, Phone: p.key, Reason: v.unverified.Error()})
	}
	if k.outcome != Taken && k.outcome != Counted {
		return
	}
	t := c.targetOf(p)
	if a.Yes {
		t.request.approve()
	} else {
		t.request.dropApproval()
	}
	if k.outcome == Counted {
		return
	}
	c.Answer = Answer{Response: a.Response, From: p.key, Cut: c.request.card.Cut, Request: c.request.id, Passkey: v.enrolled}
	if a.plainFor != "" {
		c.Answer.Cut = c.request.plain.cut
	}
	if c.request.confirm {
		k.outcome = ""
		k.confirmBy = now.Add(confirmWait)
		if v.enrolled != nil { // a person compares digits first
			k.confirmBy = latest(k.confirmBy, c.deadline)
		}
		if c.request.card.Type == card.Introduction {
			k.confirmBy = now.Add(introductionWait)
		}
	}
	m.endRequest(now, c, whyAnswered, nil)
}

// verdict is what outcomeOf has decided about an answer.
type verdict struct {
	outcome Outcome
	// unverified says what is wrong with the passkey's part of a yes that is refused.
	unverified error
	// enrolled is the new passkey in a yes to an enrolment.
	enrolled *passkey.Key
}

// outcomeOf decides what an answer does: it is Late, Refused as invalid, Counted as one of several approvals, or Taken
// as the request's result. No other code accepts an answer.
func (m *Machine) outcomeOf(now time.Time, c *Call, p *phone, a answer) verdict {
	if m.stopped != nil || c.cancelled != nil || c.expired(now) {
		return verdict{outcome: Late}
	}
	r := c.request
	// An answer counts only if the phone was sent the whole request, in the form that it answers.
	sawAll := func(t *target) bool {
		if a.plainFor != "" {
			return t.request.shownPlain && a.plainFor == r.card.Type
		}
		return t.request.form == formCard && a.Hash == r.hash && t.request.bodySent == len(r.body)
	}
	if a.malformed || !r.card.Accepts(a.Response) || !c.any(func(t *target) bool { return t.phone == p && sawAll(t) }) {
		return verdict{outcome: Refused}
	}
	enrolled, err := r.checkPasskey(p, a)
	if err != nil {
		return verdict{outcome: Refused, unverified: err}
	}
	if a.Yes && c.approvals(func(t *target) bool { return t.phone == p }) < r.needed() {
		return verdict{outcome: Counted}
	}
	return verdict{outcome: Taken, enrolled: enrolled}
}

// Confirm releases the acknowledgement that Request.Confirm has held back. outcome says whether the caller has used the
// answer (Taken) or no longer could (Late). Anything else becomes Passed: handed on, with an unknown effect.
func (m *Machine) Confirm(a Answer, outcome Outcome) {
	if outcome != Taken && outcome != Late {
		outcome = Passed
	}
	if p := m.phone(a.From); p != nil {
		for _, k := range p.acks {
			if k.request == a.Request && k.outcome == "" {
				k.outcome = outcome
			}
		}
	}
}

// SetTokens adds the pairing tokens to the acknowledgement that [Machine.Confirm] releases next. A phone gets only
// those of its latest introduction.
func (m *Machine) SetTokens(a Answer, tokens []string) {
	p := m.phone(a.From)
	if p == nil {
		return
	}
	for _, k := range p.acks {
		k.tokens = nil
		if k.request == a.Request && k.outcome == "" {
			k.tokens = tokens
		}
	}
}

// expireAcks stops waiting for callers that have not confirmed.
func (m *Machine) expireAcks(now time.Time) {
	for _, p := range m.phones {
		for _, a := range p.acks {
			if a.outcome == "" && (m.stopped != nil || m.dueOrSchedule(now, a.confirmBy)) {
				a.outcome = Passed
			}
		}
	}
}

// repeatLive makes the live messages due again that may be lost.
func (p *phone) repeatLive(now time.Time) {
	p.needsList = p.needsList || p.listWasNeeded
	p.listChanged = p.listChanged || p.listWasLive
	for _, a := range p.acks {
		if a.tries < ackTries && now.Sub(a.sent) <= livePause {
			a.due = true
		}
	}
}

// takeAcks returns at most n acknowledgements that are due.
func (p *phone) takeAcks(now time.Time, n int) (acks []*ack) {
	for _, a := range p.acks {
		if a.ready() && len(acks) < n {
			a.due = false
			a.sent = now
			a.tries++
			acks = append(acks, a)
		}
	}
	return acks
}
