//go:build !noaws

package doctor

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"slices"

	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/internal/aws/stack"
	"blindpost/shared/client/skald"
)

const checkNameAddress = "address"

func skaldProbe(address string) *probe {
	return &probe{name: checkNameAddress, protocol: protocolSkald, address: address, connections: skaldConnections, run: probeSkald}
}

// probeSkald runs all checks of Skald at one address, from the name to the delivery of messages.
func probeSkald(ctx context.Context, t *trial) {
	d, remove, err := t.newSkaldDoctor(ctx)
	if err != nil {
		t.report(unusable(err))
		return
	}
	defer remove()
	t.report(passed("%s", terminal.SanitizeLine(t.probe.address)))
	d.each = func(c check) {
		if t.awaitsAdmission(d) && c.Status != checkFailed && c.Name != checkNameCleanup {
			// A refused agent passes the authentication and the round trip too easily to clear their earlier failure.
			c = check{Name: c.Name, Status: checkSkipped, Detail: errAdmissionClosed.Error(), cause: errors.Join(errAdmissionClosed, errTemporary)}
		}
		t.note(t.explain(c, d))
	}
	d.examine(ctx)
	d.examineDelivery(ctx)
	t.outcome.framesLost = d.apiGateway && d.found.unanswered
}

// newSkaldDoctor admits a throwaway identity if the caller may. Each run has its own, so that late frames of an earlier one
// cannot disturb it. remove deletes the identity.
func (t *trial) newSkaldDoctor(ctx context.Context) (d *doctor, remove func(), _ error) {
	d, err := t.newDoctor(t.probe.address)
	if err != nil {
		return nil, nil, err
	}
	agent, err := skald.GenerateIdentity(rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	namespace := agent.Namespace()
	remove, t.outcome.notAdmitted = t.admit(ctx, fmt.Sprintf("skald/%x", namespace[:]))
	if t.outcome.notAdmitted == nil { // without it, a relay with open admission can still be verified
		d.admitted = agent
	}
	return d, remove, nil
}

// awaitsAdmission reports whether the relay has refused the probe's identity, which a later attempt may be able to admit.
func (t *trial) awaitsAdmission(d *doctor) bool {
	return d.found.unadmitted && isTemporary(t.outcome.notAdmitted)
}

// errNoRecord is the cause of a failure that lasts until the stack's owner has written a DNS record.
var errNoRecord = errors.New("the name has no DNS record")

// explain improves the advice of a failed check with what is known of the stack.
func (t *trial) explain(c check, d *doctor) check {
	if c.Status != checkFailed {
		return c
	}
	kind, target := t.recordToWrite()
	record := terminal.SanitizeLine(fmt.Sprintf("%s record for %s at %s", kind, d.url.Hostname(), target))
	dns, isLookup := errors.AsType[*net.DNSError](c.cause)
	switch {
	case target == "":
	case isLookup && dns.IsNotFound:
		c.Advice = "Point " + record + ", and check again. " + negativeCacheAdvice
		c.cause = errNoRecord
	case c.Name == "TCP" && d.proxy != nil: // only the proxy has looked the name up
		c.Advice += " If the name is new, point " + record + ". " + negativeCacheAdvice
	}
	c.Advice += t.stallAdvice(c, d)
	if t.traffic.throttled.Load() && c.Name != "WebSocket" {
		c.Advice = "A connection got HTTP status 429, which may be the cause, so check again in a minute. " + c.Advice
	}
	return c
}

// stallAdvice is the further line of advice for a round trip through the queue that got no answer, and otherwise "".
func (t *trial) stallAdvice(c check, d *doctor) string {
	gotNoAnswer := d.found.unanswered || c.Name == "challenge"
	if !d.apiGateway || !gotNoAnswer {
		return ""
	}
	backlog := ""
	if t.queues.Status == stack.OK {
		backlog = fmt.Sprintf("Before this check, the queues had %d frames and jobs waiting, and %d in flight. ", t.queues.Waiting, t.queues.InFlight)
	}
	return "\n" + backlog + "Frames stay queued, and the logs silent, while Lambda does not poll the queue or throttles the function. " +
		"The function's metric Throttles tells the two apart."
}

// noteMissingRecord is for a probe that cannot run because of another name. Its owner can then write both records at once.
func (t *trial) noteMissingRecord(ctx context.Context) {
	d, err := t.newDoctor(t.probe.address)
	if err != nil {
		return // the probe reports that when it runs
	}
	ctx, cancel := context.WithTimeout(ctx, d.timeout)
	defer cancel()
	c := d.checkName(ctx)
	c.Name = "name"
	c = t.explain(c, d)
	if errors.Is(c.cause, errNoRecord) {
		t.note(c)
	}
}

// recordToWrite returns the DNS record that the probe's address needs. target is "" if the stack has written it itself.
func (t *trial) recordToWrite() (kind, target string) {
	d := t.deployment
	isFront := t.probe.address == d.Output("BinaryUrl")
	isEdge := !isFront && d.Output("HttpUrl") != ""
	switch {
	case isFront && d.Resource("BinaryRecord") == "":
		return "an A", d.Output("BinaryTarget")
	case isEdge && d.Resource("DomainRecord") == "":
		return "a CNAME", d.Output("DomainTarget")
	}
	return "", ""
}

// probeAPI makes a round trip at API Gateway's own address. The web app connects there even if the stack has another one.
func probeAPI(ctx context.Context, t *trial) {
	d, remove, err := t.newSkaldDoctor(ctx)
	if err != nil {
		t.report(unusable(err))
		return
	}
	defer remove()
	d.quick = true
	d.examine(ctx)
	t.outcome.framesLost = d.found.unanswered

	address := terminal.SanitizeLine(t.probe.address)
	// A wrong clock has already failed at the other address.
	fault := slices.IndexFunc(d.checks, func(c check) bool { return c.Status == checkFailed && c.Name != "clock" })
	switch {
	case fault < 0 && t.awaitsAdmission(d):
		t.report(cannotRun("its throwaway identity is not admitted: " + t.outcome.notAdmitted.Error()).retriedAfter(t.outcome.notAdmitted))
	case fault < 0:
		t.report(passed("%s, which the web app uses, completes a round trip", address))
	case t.traffic.throttled.Load():
		t.report(throttled(address))
	default:
		c := d.checks[fault]
		t.report(failed(c.Advice+t.stallAdvice(c, d), "%s, which the web app uses, fails the check %q: %s", address, c.Name, c.Detail))
	}
	for _, c := range d.checks {
		if c.Name == checkNameCleanup {
			t.note(c)
		}
	}
}
