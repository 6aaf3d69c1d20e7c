//go:build unix

package ask

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"blindpost/internal/test/harness"
)

// These variables give a command, and the background process that it starts, a resolver that leads every name to
// loopback or nowhere. That makes a sandbox without any privileges.
const (
	withNetwork    = "TEST_NETWORK=open"
	withoutNetwork = "TEST_NETWORK=closed"
)

func init() {
	network := os.Getenv("TEST_NETWORK")
	if network == "" {
		return
	}
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		if network == "closed" {
			return nil, syscall.ENETUNREACH
		}
		client, server := net.Pipe()
		go answerWithLoopback(server)
		return client, nil
	}}
}

func answerWithLoopback(conn net.Conn) {
	defer conn.Close()
	var size uint16
	binary.Read(conn, binary.BigEndian, &size)
	query, _ := io.ReadAll(io.LimitReader(conn, int64(size)))
	var m dnsmessage.Message
	if m.Unpack(query) != nil {
		return
	}
	m.Response = true
	m.RecursionAvailable = true
	if q := m.Questions[0]; q.Type == dnsmessage.TypeA {
		header := dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class}
		m.Answers = []dnsmessage.Resource{{Header: header, Body: &dnsmessage.AResource{A: [4]byte{127, 0, 0, 1}}}}
	}
	answer := must(m.Pack())
	conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(answer))), answer...))
}

// newSandboxedComputer returns one computer, for commands outside and inside a sandbox.
func newSandboxedComputer(t *testing.T) (outside, inside *computer) {
	c := computerAt(t, unlimitedRelay(t))
	_, port, _ := net.SplitHostPort(c.relay.Address)
	c.url = "wss://relay.invalid:" + port + "/v1/ws"
	c.variables = []string{"HTTPS_PROXY=", "https_proxy=", "NO_PROXY=", "no_proxy="}
	return c.with(withNetwork), c.with(withoutNetwork)
}

// failToNotify leaves a background process that has failed to reach the relay.
func (c *computer) failToNotify(texts ...string) *harness.Process {
	c.t.Helper()
	harness.Eventually(c.t, "a failed attempt", func() bool {
		p := c.start("status", "--timeout=50ms").Ends(1)
		return strings.Contains(p.Stdout.String(), "cannot be reached")
	})
	return c.start("notify", "--connect-timeout=50ms", "Lost").Ends(statusFailed, texts...)
}

// age makes a file of the background process older.
func (c *computer) age(name string, by time.Duration) {
	c.t.Helper()
	ok(c.t, os.Chtimes(filepath.Join(c.state()+".run", name), time.Time{}, time.Now().Add(-by)))
}

func TestAProcessInASandboxIsReplaced(t *testing.T) {
	t.Parallel()
	outside, inside := newSandboxedComputer(t)
	p := outside.pair("phone")
	outside.stopDaemon()
	ask := inside.start("ask", "--timeout=1h", "Open inside")
	inside.start("expect", "job", "--within=1h", "--connect-timeout=50ms").Ends(statusFailed, "as soon as it can")
	queued := inside.start("notify", "--queue", "Queued inside")
	harness.Eventually(t, "the outbox", func() bool { return strings.Contains(inside.savedOutbox(), "Queued inside") })

	var callers []*harness.Process
	for range 5 {
		callers = append(callers, outside.start("notify", "Outside"))
	}
	for _, caller := range callers {
		caller.Ends(0).Lacks("twice", "not resumed")
	}
	queued.Ends(0)
	p.Approve("Open inside")
	ask.Ends(0, "was replaced")
	copies(t, p, "Queued inside")
	p.Settle()
	if notes := p.Notes(); len(notes) != 6 || p.Lost() != 0 {
		t.Errorf("the phone has %d notifications, and counts %d as lost, want 6 and 0", len(notes), p.Lost())
	}
	outside.start("expect", "--list").Ends(0, "job")

	for _, command := range []func(){
		func() { outside.start("notify", "--queue", "Queued outside").Ends(0) },
		func() { outside.pair("second") },
		func() { outside.start("phones", "remove", "second").Ends(0) },
	} {
		outside.stopDaemon()
		inside.failToNotify()
		command()
		inside.start("notify", "Through the successor").Ends(0)
	}
	copies(t, p, "Queued outside")
}

// The successor gives a phone without alarms three seconds to announce them, so this check-in is slow. The caller must
// still wait for it, because the end of a caller's service unit also ends the successor.
func TestAReplacingCallerWaitsForASlowCheckIn(t *testing.T) {
	t.Parallel()
	outside, inside := newSandboxedComputer(t)
	outside.pair("phone")
	outside.pairWith("older", harness.PhoneOptions{Without: []string{"alarms"}})
	outside.stopDaemon()
	inside.start("expect", "job", "--within=1h", "--connect-timeout=50ms").Ends(statusFailed, "as soon as it can")

	outside.start("notify", "Outside").Ends(0).Lacks("not resumed")
	outside.stopDaemon()
	outside.start("expect", "--list").Ends(0, "job")
}

func TestAProcessStaysInTheForegroundAndInAnOutage(t *testing.T) {
	t.Parallel()
	outside, inside := newSandboxedComputer(t)
	outside.pair("phone")
	outside.stopDaemon()
	foreground := inside.start("daemon")
	harness.Eventually(t, "the process", func() bool { return inside.daemon() != 0 })
	outside.failToNotify()
	if outside.daemon() != foreground.Cmd.Process.Pid {
		t.Error("the process in the foreground was replaced")
	}
	outside.stopDaemon()

	outside.relay.Stop(t)
	outside.failToNotify()
	pid := outside.runningDaemon()
	outside.failToNotify()
	outside.relay.Restart(t)
	outside.start("notify", "After the outage").Ends(0)
	if outside.daemon() != pid {
		t.Error("an outage has replaced the process")
	}
}

func TestAMissingProxyIsNamedOnceADay(t *testing.T) {
	t.Parallel()
	direct, timer := newSandboxedComputer(t)
	_, proxy, _ := strings.Cut(timer.newTunnel().variable, "://")
	timer.with("HTTPS_PROXY=http://ann:hunter2@" + proxy).pair("phone")
	timer.stopDaemon()
	if timer.hasOnDisk("hunter2") {
		t.Error("the proxy's password is stored")
	}
	timer.start("notify", "--queue", "First").Ends(0, "warning", proxy, "HTTPS_PROXY")
	timer.start("notify", "--queue", "Second").Ends(0).Lacks(proxy)
	timer.stopDaemon()
	timer.failToNotify().Lacks(proxy)
	timer.start("status", "--timeout=50ms").Ends(1, proxy)
	timer.age("warned-proxy_missing", 25*time.Hour)
	timer.failToNotify(proxy)

	direct.start("notify", "Without a proxy").Ends(0)
	timer.stopDaemon()
	timer.age("warned-proxy_missing", 25*time.Hour)
	timer.failToNotify().Lacks(proxy)
}

func TestAStalledOutboxIsNamedOnceADay(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	c.pair("phone")
	queue := func() *harness.Process { return c.start("notify", "--queue", "--replace=disk", "Full").Ends(0) }
	queue()
	c.relay.Stop(t)
	c.failToNotify()
	queue().Lacks("unable to send")
	c.age("stalled", 55*time.Minute)
	queue().Lacks("unable to send")
	c.age("stalled", 61*time.Minute)
	queue().Shows("unable to send", "nothing is listening")
	queue().Lacks("unable to send")
	c.age("warned-outbox_stalled", 25*time.Hour)
	queue().Shows("unable to send")

	// The next outage has an hour of its own.
	c.relay.Restart(t)
	c.start("notify", "Back").Ends(0)
	c.relay.Stop(t)
	c.failToNotify()
	c.age("warned-outbox_stalled", 25*time.Hour)
	queue().Lacks("unable to send")
}

func TestABrokenProxyIsNamed(t *testing.T) {
	t.Parallel()
	direct, c := newSandboxedComputer(t)
	direct.pair("phone")
	closed := must(net.Listen("tcp", "127.0.0.1:0"))
	closed.Close()
	for variable, cause := range map[string]string{
		"HTTPS_PROXY=http://" + closed.Addr().String():   "nothing is listening",
		"HTTPS_PROXY=socks5://" + closed.Addr().String(): "nothing is listening",
		brokenProxy(t, false):                            "403",
	} {
		c.stopDaemon()
		scheme, host, _ := strings.Cut(variable, "://")
		c.with(scheme+"://ann:hunter2@"+host).failToNotify("the proxy "+host, cause).Lacks("blindpost serve", "hunter2")
	}
	c.stopDaemon()
	c.with(brokenProxy(t, true)).start("notify", "--connect-timeout=50ms", "Lost").Ends(statusFailed, "the proxy 127.0.0.1:")
}

func TestAnUntrustedCertificateIsNamedWithItsIssuer(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	cert := c.behind(&liar{})
	c.start("pair", "--relay", c.url).Ends(1, "issued by", "--ca")
	c.newPhone(harness.PhoneOptions{}).Pair(c.with("SSL_CERT_FILE="+cert.Cert).start("pair", "--relay", c.url, "--yes"))
	c.stopDaemon()
	c.failToNotify("issued by", "SSL_CERT_FILE").Lacks("--ca", "--insecure")
}
