//go:build others && linux

package deploytest

import (
	"io"
	"log"
	"net"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
)

// moveFromServer moves a pairing and a waiting message from a server to a new stack, under the same host name. Its
// operator has only the published policy.
func moveFromServer(t *testing.T, e *emulator) {
	const stack = "Blindpost"
	const serverAddress = "127.0.0.1:8443" // free, because the test has a network of its own
	c := newComputer(t, e)
	p := newPhone(t, e)
	run := c.aws(stack)
	operator := e.newUser(t, "mover", c.run(0, "aws", "policy").Output.String())
	c.signIn(e, operator)

	data := filepath.Join(t.TempDir(), "data")
	server := c.start("serve", "--data-dir", data, "--listen", serverAddress, "--behind-proxy", "127.0.0.1",
		"--admission", "open", "--web-push-hosts", p.pushes.Host)
	server.Line(serverAddress)
	name := e.newHostName(t)
	name.pointAtServer(serverAddress)
	pair := c.start("pair", "--yes", "--relay", name.relayURL, "--app-url", "https://app.example.org/")
	p.Scan(pair)
	pair.Ends(0)
	c.ask(p, "Before the move?")
	const waiting = "Sent before the move"
	c.run(0, "notify", waiting)
	c.run(0, "daemon", "stop")

	// With a daily quota, the verification also leaves its count in the table.
	run(0, "deploy", "--set", "web-push-hosts="+p.pushes.Host, "--set", "quota=messages-per-day=10000").Shows(allIsWell)
	outputs := e.outputs(t, stack)
	server.Signal(syscall.SIGTERM)
	server.Ends(0)
	migrate := []string{"migrate", "--data-dir", data, "--to-table", outputs["TableName"]}

	other := "skald/" + strings.Repeat("3fa9c2d1", 8)
	c.run(0, "admin", "--aws", stack, "admit", other)
	c.run(1, migrate...).Shows("the target has data of its own", "an admission of skald/3fa9c2d1")
	c.run(0, "admin", "--aws", stack, "forget", other, "--yes")

	restart := newShell(t, e, operator).stopFunctions(4)
	c.run(0, migrate...).Shows("Both sides have the same")
	restart()
	name.pointAtStack(t, outputs["ApiUrl"])
	c.run(0, "admin", "--aws", stack, "check").Shows(" 0 faults")

	// The computer's background process is stopped, so only the relay can have this message.
	p.Wake()
	if got := p.NextNote(); got.Body != waiting {
		t.Errorf("after the move the phone got %+v, want %q", got, waiting)
	}
	p.Sleep()
	c.ask(p, "After the move?")
	c.run(1, migrate...).Shows("the target has data of its own", "data of "+c.id()[:len("skald/3fa9c2d1")])
}

// hostName stands for the operator's own name in DNS, which leads to a server, or through the edge to a stack.
type hostName struct {
	relayURL string
	route    atomic.Pointer[func(*httputil.ProxyRequest)]
}

func (e *emulator) newHostName(t *testing.T) *hostName {
	t.Helper()
	h := &hostName{}
	address := e.serve(t, "127.0.0.1:0", &httputil.ReverseProxy{
		Rewrite:   func(r *httputil.ProxyRequest) { (*h.route.Load())(r) },
		Transport: e.http.Transport,
		ErrorLog:  log.New(io.Discard, "", 0),
	})
	_, port, err := net.SplitHostPort(address)
	must(t, err)
	h.relayURL = "wss://moved.example.org:" + port
	return h
}

func (h *hostName) pointAtServer(address string) {
	h.route.Store(new(func(r *httputil.ProxyRequest) {
		r.SetURL(&url.URL{Scheme: "http", Host: address})
		r.SetXForwarded()
	}))
}

func (h *hostName) pointAtStack(t *testing.T, apiURL string) {
	t.Helper()
	api, err := url.Parse(apiURL)
	must(t, err)
	h.route.Store(new(func(r *httputil.ProxyRequest) {
		r.Out = throughEdge(r.Out, api)
		r.Out.URL.Scheme = "https"
		r.Out.URL.Host = api.Host
	}))
}
