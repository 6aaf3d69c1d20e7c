//go:build unix

package ask

import (
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"blindpost/internal/test/harness"
)

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// calls is the number of open calls.
func (c *computer) calls() int {
	var status struct {
		Calls int `json:"open_calls"`
	}
	p := c.start("daemon", "status", "--json")
	p.Wait()
	_ = json.Unmarshal(p.Stdout.Bytes(), &status) // a process that ends just now gives no output
	return status.Calls
}

// nextCard waits for the card with which a request was asked again.
func nextCard(p *harness.Phone, old harness.Request) harness.Request {
	return p.RequestWhere(old.Card.Title, func(r harness.Request) bool { return r.Card.Title == old.Card.Title && r.ID != old.ID })
}

// copies waits for a notification, and counts how often it has come.
func copies(t *testing.T, p *harness.Phone, body string) (n int) {
	t.Helper()
	harness.Eventually(t, "the notification "+body, func() bool {
		for _, note := range p.Notes() {
			if note.Body == body {
				n++
			}
		}
		return n > 0
	})
	return n
}

// tunnel is an HTTPS proxy that leads every name to the relay.
type tunnel struct {
	variable string
	opened   atomic.Int32
	// Incrementing era simulates a change of network: the existing connections stay open, but drop all data.
	era atomic.Int32
}

// viaTunnel gives the relay a name that only a tunnel knows. Go uses no proxy for a loopback address.
func (c *computer) viaTunnel() *tunnel {
	n := c.newTunnel()
	c.url = "wss://relay.invalid/v1/ws"
	c.variables = append(c.variables, n.variable, "NO_PROXY=", "no_proxy=")
	return n
}

func (c *computer) newTunnel() *tunnel {
	n := &tunnel{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		up, err := net.Dial("tcp", c.relay.Address)
		if err != nil {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		defer up.Close()
		down, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		defer down.Close()
		era := n.era.Load()
		n.opened.Add(1)
		_, _ = io.WriteString(down, "HTTP/1.1 200 OK\r\n\r\n")
		pass := func(to, from net.Conn) {
			for b := make([]byte, 32<<10); ; {
				size, err := from.Read(b)
				if n.era.Load() == era {
					_, _ = to.Write(b[:size])
					if err != nil {
						_ = to.Close()
					}
				}
				if err != nil {
					return
				}
			}
		}
		go pass(down, up)
		pass(up, down)
	}))
	c.t.Cleanup(server.Close)
	n.variable = "HTTPS_PROXY=" + server.URL
	return n
}

// brokenProxy returns the variable for a proxy that refuses, or that never answers.
func brokenProxy(t *testing.T, hangs bool) string {
	end := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if hangs {
			<-end
		}
		w.WriteHeader(http.StatusForbidden)
	}))
	t.Cleanup(server.Close)
	t.Cleanup(sync.OnceFunc(func() { close(end) }))
	return "HTTPS_PROXY=" + server.URL
}

func TestCallersAskAgainAfterAKill(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	p := c.pairSkaldApp("phone")
	for _, signal := range []syscall.Signal{syscall.SIGKILL, syscall.SIGTERM} {
		ask := c.start("ask", signal.String())
		old := p.Request(signal.String())
		ok(t, syscall.Kill(c.runningDaemon(), signal))
		again := nextCard(p, old)
		p.Hears(p.Respond(old, harness.Yes), "rejected")
		p.Respond(again, harness.No)
		ask.Ends(1, "asking again")
	}
}

func TestAnAskThatFailsAfterAKillSaysThatItsCardMayShow(t *testing.T) {
	t.Parallel()
	for _, signal := range []syscall.Signal{syscall.SIGKILL, syscall.SIGTERM} {
		c := newComputer(t)
		p := c.pair("phone")
		ask := c.start("ask", "--json", "--connect-timeout=200ms", "Deploy?")
		p.Request("Deploy?")
		pid := c.runningDaemon()
		c.relay.Stop(t)
		ok(t, syscall.Kill(pid, signal))
		if o := printedOutcome(t, ask.Ends(statusFailed, "it may still arrive")); !o.Unknown {
			t.Errorf("after %v the outcome is %+v, want it marked as unknown", signal, o)
		}
	}
}

func TestANotificationKeepsItsNumberAcrossAKill(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	network := c.viaTunnel()
	p := c.pair("phone")
	pid := c.runningDaemon()
	network.era.Add(1)
	notify := c.start("notify", "--timeout=1h", "Private")
	harness.Eventually(t, "its number", func() bool { return strings.Contains(c.savedOutbox(), `"number":1`) })
	if c.hasOnDisk("Private") {
		t.Error("the text of a notification that is not queued is on the disk")
	}
	ok(t, syscall.Kill(pid, syscall.SIGKILL))
	notify.Ends(0)
	c.start("notify", "Next").Ends(0)
	if first, next := p.NextNote(), p.NextNote(); first.Number != 1 || next.Number != 2 || p.Lost() != 0 {
		t.Errorf("the phone has %s and %s, and counts %d as lost, want the numbers 1 and 2, and none lost", first.JSON, next.JSON, p.Lost())
	}
}

func (c *computer) runningDaemon() int {
	c.t.Helper()
	pid := c.daemon()
	if pid == 0 {
		c.t.Fatal("no background process is running")
	}
	return pid
}

func TestANotificationIsNotRepeatedInSilence(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	network := c.viaTunnel()
	p := c.pairSkaldApp("phone")
	c.stopDaemon()
	stuck := c.with(brokenProxy(t, true)).start("notify", "--timeout=1h", "Stuck")
	harness.Eventually(t, "the call", func() bool { return c.calls() == 1 })
	ok(t, syscall.Kill(c.runningDaemon(), syscall.SIGKILL))
	stuck.Prints("may arrive twice")
	c.with(network.variable).start("notify", "With a way out").Ends(0)
	stuck.Ends(0)
	copies(t, p, "Stuck")
}

func TestTheStateChangesUnderTheBackgroundProcess(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	first := c.pairSkaldApp("first")
	put := func(path string, content []byte) {
		ok(t, os.WriteFile(path+".copy", content, 0o600))
		ok(t, os.Rename(path+".copy", path))
	}
	backup, settings := must(os.ReadFile(c.state())), must(os.ReadFile(c.state()+".conf"))
	put(c.state(), backup)
	ask := c.start("ask", "Replaced before and meanwhile")
	card := first.Request("Replaced")
	put(c.state(), backup)
	first.Respond(card, harness.Yes)
	ask.Ends(0)

	c.pairSkaldApp("second")
	put(c.state(), backup)
	if listed := c.start("phones").Ends(0, "first").Stdout.String(); strings.Contains(listed, "second") {
		t.Errorf("the restored state is not used: %s", listed)
	}
	put(c.state()+".conf", []byte(strings.ReplaceAll(string(settings), `"first"`, `"renamed"`)))
	c.start("phones").Ends(0, "renamed")

	ask = c.start("ask", "Removed meanwhile")
	card = first.Request("Removed")
	ok(t, os.Remove(c.state()))
	first.Respond(card, harness.Yes)
	ask.Ends(statusFailed, c.state()+" is missing")

	put(c.state(), backup)
	ok(t, os.Remove(c.state()+".conf"))
	c.start("notify", "Where to?").Ends(statusFailed, c.state()+".conf is missing")
}

func TestTheCallersProxyIsUsed(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	home := c.viaTunnel()
	p := c.pairSkaldApp("phone")
	office := c.newTunnel()
	c.with(office.variable).start("notify", "From the office").Ends(0)
	if office.opened.Load() == 0 {
		t.Error("the first caller's proxy was used, want the proxy of the latest caller")
	}
	for _, hangs := range []bool{false, true} {
		c.stopDaemon()
		stuck := c.with(brokenProxy(t, hangs)).start("ask", "--timeout=1h", "Behind a broken proxy")
		harness.Eventually(t, "the call", func() bool { return c.calls() == 1 })
		c.with(home.variable).start("notify", "While a call is open").Ends(0)
		p.Approve("Behind a broken proxy")
		stuck.Ends(0)
		p.AwaitCount(0)
	}
}

func TestTheCallersCertificatesAreUsed(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	cert := c.behind(&liar{})
	p := c.newPhone(harness.PhoneOptions{})
	trusting := c.with("SSL_CERT_FILE=" + cert.Cert)
	pair := trusting.start("pair", "--relay", c.url, "--yes")
	p.Scan(pair)
	p.Wake()
	pair.Ends(0)
	c.stopDaemon()
	doubting := c.start("ask", "--timeout=1h", "Without the certificate")
	harness.Eventually(t, "the call", func() bool { return c.calls() == 1 })
	trusting.start("notify", "With it").Ends(0)
	p.Approve("Without the certificate")
	doubting.Ends(0)
}
