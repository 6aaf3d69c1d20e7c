//go:build linux

package setup

import (
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"blindpost/internal/test/harness"
	"blindpost/internal/test/util/shortform"

	"blindpost/internal/test/rig"
	"blindpost/internal/util/port"
)

// localSetup is a machine with its own relay and a phone that is paired, but offline.
type localSetup struct {
	*machine
	systemd *systemd
	tailnet *tailnet
	phone   *harness.Phone
	public  string // the relay's address in the tailnet
	listen  string
}

func newLocalSetup(t *testing.T) *localSetup {
	t.Parallel()
	m := newMachine(t, rig.NewCertificate(t))
	m.link("blindpost")
	d := &localSetup{machine: m, systemd: m.mockSystemd(), tailnet: m.mockTailscale(), public: port.Reserve(t), listen: port.Reserve(t)}
	s := m.start("setup", "--on", "this-computer", "--yes", "--no-test", "--name", "mine", "--listen", d.listen, "--https-port", portOf(d.public))
	d.phone = m.scan(s)
	s.Ends(0)
	return d
}

// notifies checks that the relay takes a notification over a new connection.
func (d *localSetup) notifies() {
	d.t.Helper()
	d.start("daemon", "stop").Ends(0)
	d.start("notify", "--timeout", "1m", "Backup done").Ends(0)
}

// repairs pastes the command that status names, and checks that a question is answered afterwards.
func (d *localSetup) repairs(fault string) {
	d.t.Helper()
	command := d.start("status", "--timeout", "2s").Ends(1).Omits("status 502").Expect(fault + "[^`]*`([^`]*)`")
	d.paste(command + " --yes --no-test").Ends(0).Says("Already paired: mine")
	d.phone.Wake()
	d.start("ask", "Ready?").Ends(0)
	d.start("status").Ends(0).Omits(`\* .*relay (on|runs|to answer)`)
}

func (d *localSetup) file(name string) string { return filepath.Join(d.home, name) }

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestTheRelayOutlastsAReboot(t *testing.T) {
	shortform.Skip(t)
	d := newLocalSetup(t)
	d.systemd.reboot()
	d.notifies()

	d.locked(func() {
		d.systemd.lingers = false
		d.systemd.mayLinger = false
	})
	d.start("status").Expect("only while you are logged in: `loginctl enable-linger`")
	d.start("setup", "--yes", "--no-test").Ends(0).Says("Access denied", `\n sudo loginctl enable-linger \S+\n`)
}

func TestTheCommandsDoNotNeedTailscale(t *testing.T) {
	shortform.Skip(t)
	d := newLocalSetup(t)
	d.locked(func() { _ = d.tailnet.proxies[portOf(d.public)].Close() })
	for state, cause := range map[string]string{"Stopped": "turned off", "NeedsLogin": "key has expired"} {
		d.locked(func() { d.tailnet.state = state })
		d.notifies()
		d.start("status").Ends(1).Says("connected", "phones cannot reach the relay.*"+cause+`.*\n tailscale up\n`)
	}
	d.start("status", "--json").Ends(1).Says(`"problem":"relay_unreachable_for_phones"`)

	// A link and an exported secret are for other devices, so they have the name in the tailnet.
	state := filepath.Join(t.TempDir(), "ci.json")
	t.Cleanup(func() { d.start("daemon", "stop", "--state", state).Ends(0) })
	d.paste(`blindpost admin admit "$(blindpost pair --print-id --state ` + state + `)"`).Ends(0)
	pair := d.start("pair", "--state", state, "--relay", d.public, "--yes")
	pair.Expect("https://" + d.public + "/app/#pair=")
	pair.Expect(`Careful, phones cannot reach.*\n tailscale up\n`)
	pair.Signal(os.Interrupt)
	pair.Ends(1)
	if conf := string(must(os.ReadFile(state + ".conf"))); !strings.Contains(conf, d.public) || strings.Contains(conf, "sock") {
		t.Errorf("the settings, which an export copies, are %s, want the tailnet address and no socket", conf)
	}

	d.locked(func() {
		d.tailnet.state = "Running"
		d.tailnet.host = "laptop.example.ts.net"
	})
	d.start("status").Ends(1).Says("name in the tailnet has changed")
}

func TestAStoppedRelay(t *testing.T) {
	shortform.Skip(t)
	d := newLocalSetup(t)
	d.locked(d.systemd.stop)
	d.start("notify", "--timeout", "5s", "Backup done").Ends(4).Says("not running: `blindpost setup --on this-computer`").Omits("status 502")
	d.repairs("the relay on this computer is not running")

	d.locked(func() {
		d.systemd.stop()
		d.tailnet.state = "Stopped"
	})
	d.start("setup", "--yes").Ends(1).Says("can ring the phones", "tailscale up")
	d.notifies()
}

// A relay on a full disk runs, but may not start again.
func TestARelayThatIsNotReadyIsNotRestarted(t *testing.T) {
	shortform.Skip(t)
	d := newLocalSetup(t)
	d.locked(d.systemd.stop)
	socket, err := net.Listen("unix", d.file(".local/share/blindpost/relay.sock"))
	check(t, err)
	full := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })}
	go full.Serve(socket)
	defer full.Close()
	d.locked(func() { d.systemd.running = true })
	d.takeCalls()
	d.start("setup", "--on", "this-computer", "--yes", "--no-test").Ends(1).Says("is not ready, as on a full disk")
	if calls := d.takeCalls(); strings.Contains(calls, "restart") {
		t.Errorf("want no restart:\n%s", calls)
	}
}

func TestAMovedBinary(t *testing.T) {
	shortform.Skip(t)
	d := newLocalSetup(t)
	old := filepath.Join(d.bin, "blindpost")
	check(t, os.Remove(old))
	d.start("status").Expect("will not start again, because " + old + " is gone")
	d.systemd.reboot()
	d.repairs("cannot start, because " + old + " is gone")
}

func TestTailscaleHasForgottenTheRelay(t *testing.T) {
	shortform.Skip(t)
	d := newLocalSetup(t)
	d.locked(func() { d.tailnet.unserve(portOf(d.public)) })
	d.repairs("no longer forwards to it")
}

func TestARelayOfAnEarlierSetup(t *testing.T) {
	shortform.Skip(t)
	d := newLocalSetup(t)
	check(t, os.Remove(d.file(".config/blindpost/relay.json")))
	check(t, os.Remove(d.file(".local/share/blindpost/relay.sock")))
	d.notifies()
	d.start("admin", "list").Ends(0).Says("skald/")
	d.start("status").Expect("from an earlier setup")

	// Without flags, setup recognises the relay as its own, also when that has stopped.
	d.locked(d.systemd.stop)
	d.start("setup", "--yes", "--no-test").Ends(0).Says("runs its own relay", "Starting the relay")
	d.locked(func() { _ = d.tailnet.proxies[portOf(d.public)].Close() })
	d.notifies()
}

func TestAnUpgradeRestartsTheRelay(t *testing.T) {
	shortform.Skip(t)
	d := newLocalSetup(t)
	d.env = append(d.env, "TEST_VERSION=v9.0.0")
	d.locked(func() { d.systemd.failsToRestart = true })
	d.start("setup", "--yes", "--no-test").Ends(1).Says("Job canceled")
	d.locked(func() { d.systemd.failsToRestart = false })
	for _, want := range []int{1, 0} {
		d.takeCalls()
		d.start("setup", "--yes", "--no-test").Ends(0)
		if calls := d.takeCalls(); strings.Count(calls, "restart") != want {
			t.Errorf("want %d restarts:\n%s", want, calls)
		}
	}
}

func TestAWebServerHasThePort(t *testing.T) {
	shortform.Skip(t)
	d := newLocalSetup(t)
	web := &http.Server{Handler: http.NotFoundHandler()}
	t.Cleanup(func() { _ = web.Close() })
	taken := port.Reserve(t)
	go web.Serve(must(net.Listen("tcp", taken)))
	d.start("setup", "--on", "this-computer", "--yes", "--https-port", portOf(taken)).Ends(1).Says("another program listens on port " + portOf(taken))

	// A web server that starts before Tailscale gets the connections from this computer.
	d.locked(func() { _ = d.tailnet.proxies[portOf(d.public)].Close() })
	go web.Serve(listenWhenFree(d.public))
	d.notifies()
	d.start("setup", "--yes", "--no-test").Ends(0).Says("Another program listens")
}

func TestRemove(t *testing.T) {
	shortform.Skip(t)
	d := newLocalSetup(t)
	d.locked(func() { d.tailnet.configure("443", "http://127.0.0.1:3000") })
	s := d.startInTerminal("setup", "--remove")
	s.Answer(`its phones \(mine\)[\s\S]*Go ahead\?`, "")
	fits(t, s.Ends(1).Says("as you asked"))
	d.notifies()

	d.start("setup", "--remove", "--yes").Ends(0).Says("The relay is removed", "disable-linger")
	for _, name := range []string{d.file(".config/blindpost/relay.yaml"), d.file(".config/blindpost/relay.json"), d.file(".local/share/blindpost"), d.unitFile()} {
		if _, err := os.Stat(name); err == nil {
			t.Errorf("%s still exists after setup --remove", name)
		}
	}
	d.locked(func() {
		if d.systemd.running || d.systemd.enabled || len(d.tailnet.web) != 1 || d.tailnet.tcp["443"] == nil {
			t.Errorf("systemd has %+v, and Tailscale serves %v, want the service stopped and disabled, and only port 443 served", d.systemd, d.tailnet.web)
		}
	})
	d.start("setup", "--remove").Ends(0).Says("has no relay")
	d.start("setup", "--yes").Ends(2).Says("give --on")

	s = d.start("setup", "--on", "this-computer", "--yes", "--listen", d.listen, "--https-port", portOf(d.public))
	d.scan(s).Wake()
	s.Ends(0).Says("has approved")
}

func TestRemoveKeepsAFolderThatHasTheState(t *testing.T) {
	shortform.Skip(t)
	t.Parallel()
	m := newMachine(t, rig.NewCertificate(t))
	m.env = append(m.env, "XDG_DATA_HOME="+filepath.Join(m.home, ".config"))
	m.mockSystemd()
	n := m.mockTailscale()
	m.locked(func() { n.https = false }) // so that setup ends before it pairs
	m.start("setup", "--on", "this-computer", "--yes", "--listen", port.Reserve(t), "--https-port", portOf(port.Reserve(t))).Ends(1).Says("Starting the relay")
	id := m.start("pair", "--print-id").Ends(0).Output.String()
	m.start("setup", "--remove", "--yes").Ends(0).Says("Its data stays")
	m.start("pair", "--print-id").Ends(0).Says(id)
}

func TestMove(t *testing.T) {
	shortform.Skip(t)
	d := newLocalSetup(t)
	d.phone.Wake()
	d.start("move").Ends(2).Says("--relay is required")
	d.start("move", "--relay", port.Reserve(t)).Ends(1).Says("nothing was moved", "nothing is listening")
	d.start("ask", "Still there?").Ends(0)

	// The same relay gets a second address.
	second := port.Reserve(t)
	d.locked(func() { d.tailnet.run([]string{"serve", "--bg", "--https=" + portOf(second), "http://" + d.listen}) })
	d.start("move", "--relay", second, "--public-url", d.public).Ends(0).Says("need not pair again: mine")
	d.start("move", "--relay", second, "--public-url", "").Ends(0).Says("as long as wss://" + d.public)
	d.start("ask", "Still there?").Ends(0)

	closed, open := port.Reserve(t), port.Reserve(t)
	d.serve(closed, "--admission", "list")
	d.start("move", "--relay", closed).Ends(1).Says("nothing was moved", "admin admit skald/")
	d.serve(open)
	pair := d.start("move", "--relay", open).Ends(0).Expect(`mine has never connected to this relay.*\n (blindpost pair [^\n]*)`)
	s := d.paste(pair + " --yes")
	d.scan(s).Wake()
	s.Ends(0).Says("Paired with mine")
	d.start("ask", "At the new relay?").Ends(0)

	// Setup asks about the phones first, and removes them only when the other relay works.
	s = d.startInTerminal("setup", "--relay", port.Reserve(t))
	s.Answer(`Remove them once the new address works\?`, "y")
	fits(t, s.Ends(1).Says("failed a check"))
	d.start("ask", "Still there?").Ends(0)
	s = d.start("setup", "--on", "this-computer", "--yes", "--remove-phones")
	s.Expect("Removed mine")
	d.scan(s).Wake()
	s.Ends(0).Says("has approved")
}
