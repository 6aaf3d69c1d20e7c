//go:build others && linux

package deploytest

import (
	"net/http"
	"net/url"
	"testing"
)

// ownDomain stands for the setting domain with edge, before a stack of `aws deploy`, which has no CloudFront.
const ownDomain = "relay.example.org"

// pointDomainAt has ownDomain lead to a stack.
func (e *emulator) pointDomainAt(t *testing.T, stack string) {
	t.Helper()
	api, err := url.Parse(e.outputs(t, stack)["ApiUrl"])
	must(t, err)
	e.edge.Store(api)
}

// throughEdge moves the path of a request into its query, as infra/relaystack/edge.js does.
func throughEdge(r *http.Request, api *url.URL) *http.Request {
	query := r.URL.Query()
	query.Set("p", r.URL.Path)
	out := r.Clone(r.Context())
	out.Host = api.Host
	out.URL = &url.URL{Path: api.Path, RawQuery: query.Encode()}
	return out
}

// recovery checks that a pairing through a custom domain survives deleting the stack and deploying a new one over the
// retained table. It begins with a setup whose route to SQS is broken, and applies the fix that setup advises.
func recovery(t *testing.T, e *emulator) {
	const stack = "Deleted"
	c := newComputer(t, e)
	p := newPhone(t, e)
	run := c.aws(stack)
	pushHosts := "web-push-hosts=" + p.pushes.Host
	repair := e.inject(t, stack, "route", "template silently")
	wantFrameFunctionLast(t, c.run(1, "setup", "--on", "aws", "--stack", stack, "--yes", "--set", pushHosts))
	run(0, "deploy", "--set", "frame-function=true").Shows(allIsWell)
	repair()

	e.pointDomainAt(t, stack)
	pair := c.start("pair", "--yes", "--relay", "wss://"+ownDomain, "--app-url", "https://app.example.org/")
	p.Scan(pair)
	pair.Ends(0)
	c.ask(p, "Before the deletion?")
	c.run(0, "daemon", "stop") // ministack keeps the connections of a deleted API open

	before := e.outputs(t, stack)
	run(0, "destroy")
	run(0, "deploy", "--set", "table-name="+before["TableName"], "--set", pushHosts).Shows(allIsWell)
	if e.outputs(t, stack)["ApiUrl"] == before["ApiUrl"] {
		t.Fatal("the new stack has the address of the old one, which it would not on AWS")
	}
	e.pointDomainAt(t, stack)
	c.ask(p, "After the recovery?")

	c.run(0, "daemon", "stop")
	destroy := run(0, "destroy", "--delete-table")
	destroy.Prints(`does\s+not\s+use`)
	destroy.Prints(before["TableName"] + `,\s+with\s+all\s+pairings`)
	if !e.hasTable(t, before["TableName"]) {
		t.Error("the recovered table has gone with a stack that has not created it")
	}
}
