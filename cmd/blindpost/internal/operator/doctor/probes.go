//go:build !noaws

package doctor

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/internal/aws/awsstack"
)

// probe is a group of checks that sends requests to a stack. Prove repeats a probe as a whole, and only if it has not passed.
type probe struct {
	// name is that of its check, or of its first one.
	name string
	// protocol is what it proves, or "".
	protocol string
	// address is the URL that it uses.
	address string
	// after is the Skald probe that has to reach the same host first, or nil.
	after *probe
	// connections is how much of connections-per-ip it may use.
	connections int
	run         func(context.Context, *trial)
}

const (
	protocolSkald      = "Skald"
	protocolAgentknock = "Agentknock"
	protocolAelos      = "Aelos"
)

// The connections of a probe that passes. The device and the paired client of Agentknock have limits of their own.
const (
	skaldConnections      = 10
	apiConnections        = 1
	agentknockConnections = 3
	aelosConnections      = 1
)

// plan is what there is to check on a stack.
type plan struct {
	probes []*probe
	// connectionsPerIP is the relay's limit, or 0 if it has none.
	connectionsPerIP int
	// isGuessed says that the settings could not be read, so the plan assumes their defaults.
	isGuessed bool
}

// makePlan lists the probes for the protocols that the stack itself serves. Those of Skald come first, because they fail
// if the connections of a minute are used up, whereas the others are only skipped. recorded has the settings of the
// stack's template, if the caller has read them.
func makePlan(ctx context.Context, d deployment, s doctorSettings, recorded map[string]string) plan {
	if len(d.Addresses()) == 0 {
		return plan{}
	}
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	chosen, unreadable := d.chosenSettings(ctx)

	var probes []*probe
	if u := d.Output("AppUrl"); u != "" {
		probes = append(probes, &probe{name: checkNameApp, address: u, run: probeApp})
	}
	api := d.Output("ApiUrl") + chosen.skaldQuery()
	hasOwnName := d.Output("Url") != d.Output("ApiUrl")
	main := skaldProbe(api)
	if hasOwnName {
		main = skaldProbe(d.Output("Url"))
	}
	var front *probe
	if u := d.Output("BinaryUrl"); u != "" {
		front = skaldProbe(u)
	}
	switch {
	case front == nil:
		probes = append(probes, main)
	case hasOwnName && awsstack.EdgeUsesOnlyFront(recorded):
		main.after = front
		probes = append(probes, front, main)
	default:
		probes = append(probes, main, front)
	}

	endpoints := d.Output("HttpUrl")
	if endpoints != "" {
		probes = append(probes, &probe{name: "HTTP endpoints", address: endpoints, after: main, run: probeEndpoints})
	}
	if hasOwnName {
		probes = append(probes, &probe{name: "ApiUrl", address: api, connections: apiConnections, run: probeAPI})
	}
	if endpoints != "" {
		probes = append(probes, agentknockProbe(main))
	}
	if front != nil {
		probes = append(probes, agentknockProbe(front))
	}
	switch {
	case unreadable != nil:
		probes = append(probes, unknownAelosProbe(unreadable))
	case !chosen.servesAelos():
	case front != nil:
		probes = append(probes, aelosProbe(front.address+aelosPath, front))
	case hasOwnName:
		probes = append(probes, aelosProbe(main.address+aelosPath, main))
	default:
		probes = append(probes, aelosProbe(d.Output("ApiUrl")+"?"+chosen.pathParameter()+"="+aelosPath, main))
	}
	return plan{probes: probes, connectionsPerIP: chosen.connectionsPerIP(), isGuessed: unreadable != nil}
}

// outcome is the result of a probe.
type outcome struct {
	checks []check
	// throttled says that a connection got HTTP status 429, which may be why a check has failed.
	throttled bool
	// framesLost says that the queue is read, but frames that were sent to API Gateway get no answer.
	framesLost bool
	// notAdmitted is why the probe's throwaway Skald identity could not be admitted.
	notAdmitted error
}

// isUnreachable reports whether a Skald probe has found no trusted server at its address, or has not looked.
func (o outcome) isUnreachable() bool {
	return o.wasBlocked() || slices.ContainsFunc(o.checks, func(c check) bool {
		return c.Status == checkFailed && slices.Contains([]string{"name", "TCP", "TLS"}, c.Name)
	})
}

// wasBlocked reports whether the probe has not run, because its host was unreachable.
func (o outcome) wasBlocked() bool { return anyBecause(o.checks, errHostUnreachable) }

var errHostUnreachable = errors.New("the host is unreachable")

// trial is one run of a probe.
type trial struct {
	*examination
	probe   *probe
	outcome outcome
	traffic traffic
}

// runProbe runs p, unless the outcomes of the other probes show that it could only repeat their failure.
func (x *examination) runProbe(ctx context.Context, p *probe, others map[*probe]outcome) outcome {
	t := &trial{examination: x, probe: p, traffic: traffic{log: x.connections}}
	if p.after != nil && others[p.after].isUnreachable() {
		t.report(skipped(becauseOfAbove).because(errHostUnreachable))
		if p.protocol == protocolSkald {
			t.noteMissingRecord(ctx)
		}
		return t.outcome
	}
	p.run(ctx, t)
	t.outcome.throttled = t.traffic.throttled.Load()
	// A client that cannot connect waits in vain too, and another route for the frames would not help it.
	t.outcome.framesLost = t.outcome.framesLost && !t.outcome.throttled
	return t.outcome
}

// report notes the only check of a probe.
func (t *trial) report(c check) {
	c.Name = t.probe.name
	t.note(c)
}

func (t *trial) note(c check) {
	t.outcome.checks = append(t.outcome.checks, c)
	t.each(c)
}

// newDoctor returns a doctor for a URL of the stack, whose connections are counted.
func (t *trial) newDoctor(address string) (*doctor, error) {
	s := t.settings
	s.relay = address
	d, err := newDoctor(s)
	if err != nil {
		return nil, err
	}
	d.wrapTransport = func(next http.RoundTripper) http.RoundTripper { return countingTransport{next, &t.traffic} }
	d.look = t.look
	d.apiGateway = address != t.deployment.Output("BinaryUrl")
	d.frameRole = t.deployment.Resource("FrameRole")
	d.accessLog = t.deployment.Resource("AccessLog")
	d.knowsResources = t.deployment.Resource("Message") != ""
	return d, nil
}

// unusable is the check of a probe that cannot begin, because of the stack's URL, --ca or the proxy's.
func unusable(err error) check {
	return failed("", "%s", terminal.SanitizeLine(err.Error())).because(errUnusable)
}

var errUnusable = errors.New("the settings of the check are unusable")

// Causes of skipped checks that verify prints. Such a check changes no exit status.
var (
	errCannotRun = errors.New("the check cannot run")
	errThrottled = errors.Join(errCannotRun, errors.New("the relay answers 429"))
)

func cannotRun(why string) check { return skipped(terminal.SanitizeLine(why)).because(errCannotRun) }

// throttled is the result of a check that was refused at an address, and says nothing about the stack.
func throttled(address string) check {
	return skipped(terminal.SanitizeLine(address) + " answers 429 Too Many Requests, so check again in a minute").because(errThrottled)
}

func probeApp(ctx context.Context, t *trial) {
	if t.appClosed {
		t.report(skipped("the brake refuses every request for it"))
		return
	}
	t.report(checkApp(ctx, t.settings, t.probe.address))
}
