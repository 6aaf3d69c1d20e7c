package chat

import (
	"encoding/pem"
	"fmt"
	"math/rand/v2"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"blindpost/internal/test/harness"

	"blindpost/internal/test/skald/hostile"
	"blindpost/internal/test/util/seeds"
	"blindpost/shared/client/skald"
)

// hostileFixture runs the agent and client commands against a malicious relay.
type hostileFixture struct {
	fixture
	rng      *rand.Rand
	attacker *hostile.Relay
	url      string
	marker   string
}

func newHostileFixture(t *testing.T, seed uint64) *hostileFixture {
	marker := fmt.Sprintf("secret-%d", seed)
	h := &hostileFixture{
		t: t, dir: t.TempDir(),
		rng:      rand.New(rand.NewPCG(seed, 3)),
		attacker: hostile.New(seed, marker),
		marker:   marker,
	}
	server := httptest.NewTLSServer(h.attacker)
	h.url = "wss" + strings.TrimPrefix(server.URL, "https") + skald.DefaultPath
	h.ca = filepath.Join(t.TempDir(), "relay.crt")
	if err := os.WriteFile(h.ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	var relay sync.WaitGroup
	stop := make(chan struct{})
	relay.Go(func() {
		pace := time.NewTicker(2 * time.Millisecond)
		defer pace.Stop()
		for {
			select {
			case <-pace.C:
				h.attacker.Step()
			case <-stop:
				return
			}
		}
	})
	t.Cleanup(func() {
		close(stop)
		relay.Wait()
		h.attacker.Close()
		server.Close()
	})
	return h
}

func (h *hostileFixture) begin(name string) *harness.Process {
	if name == "agent" {
		return start(h.t, name, RunAgent, append(h.flags("agent.json"), "--relay", h.url)...)
	}
	return start(h.t, name, RunClient, append(h.flags(name+".json"), "--name", name)...)
}

var digits = regexp.MustCompile(`\d{5}( \d{5}){5}`)

// bothDigits waits for what both ends show to be compared.
func (h *hostileFixture) bothDigits(agent, phone *harness.Process) (here, there string) {
	agent.Line("Compare these digits")
	here = digits.FindString(agent.Line("    "))
	there = digits.FindString(phone.Line("  digits "))
	if here == "" || there == "" {
		h.t.Fatalf("the digits are %q and %q, want both ends to show some", here, there)
	}
	return here, there
}

// join pairs the phone, and reports whether both ends show the same digits.
func (h *hostileFixture) join(agent, phone *harness.Process) (same bool) {
	h.t.Helper()
	code := agent.Line(`{"v":1,`)
	qr, err := skald.ParsePairingQR([]byte(code))
	if err != nil {
		h.t.Fatal(err)
	}
	h.attacker.Learn(qr)
	phone.Line("paste the line")
	phone.Enter(code)
	phone.Line("Paired.")
	here, there := h.bothDigits(agent, phone)
	return here == there
}

// If the relay substitutes its own exchange key, the two commands show different digits.
func TestCommandsShowThatTheRelaySwapsKeys(t *testing.T) {
	t.Parallel()
	h := newHostileFixture(t, 1)
	h.attacker.SwapKeys(true)
	agent, phone := h.begin("agent"), h.begin("phone")
	if h.join(agent, phone) {
		t.Error("both ends show the same digits after a key swap, want different ones")
	}
	agent.Enter("n")
	agent.Line("is turned away")
	phone.Signal(os.Interrupt)
	phone.Ends(0)

	t.Log("Without that, they are the same, also for the phone that was turned away.")
	h.attacker.SwapKeys(false)
	agent.Enter("/pair")
	code := agent.Line(`{"v":1,`)
	phone = start(t, "phone", RunClient, append(h.flags("phone.json"), "--pair", code)...)
	here, there := h.bothDigits(agent, phone)
	if there != here {
		t.Errorf("the digits are %q and %q, want them equal", there, here)
	}
	agent.Enter("y")
	agent.Line("is in.")
	agent.Enter("/digits 1")
	agent.Line(here)
	agent.Enter("/revoke 1")
	agent.Line("is out")
	agent.Enter("/forget 1")
	agent.Line("is forgotten")
	agent.Enter("/clients")
	agent.Line("No client has paired yet")
}

// A relay that reports the true keys first, and its own while the user compares, gets no yes
// that was meant for the true ones.
func TestSwapWhileThePersonCompares(t *testing.T) {
	t.Parallel()
	h := newHostileFixture(t, 1)
	agent, phone := h.begin("agent"), h.begin("phone")
	if !h.join(agent, phone) {
		t.Fatal("the digits differ although the relay is honest")
	}
	there := digits.FindString(phone.Prints(` digits .*\n`))
	h.attacker.SwapLater()
	agent.Line("different keys for client 1")
	agent.Enter("y")
	agent.Line("not the digits")
	agent.Enter("/allow 1")
	agent.Line("Type all 30 digits")
	agent.Enter(there)
	agent.Line("not the digits")
	agent.Enter("n")
	agent.Line("is turned away")
}

// The commands talk over a relay that lies. What they show was sent by the other side, and
// comes once. SEED=n replays a seed, SEEDS runs more of them.
func TestCommandsAndAHostileRelay(t *testing.T) {
	first := seeds.First(t)
	n := seeds.Env("SEEDS", 3)
	if seed := seeds.Env("SEED", 0); seed != 0 {
		first = seed
		n = 1
	}
	for seed := first; seed < first+n; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { chatOverHostileRelay(t, seed) })
	}
}

func chatOverHostileRelay(t *testing.T, seed uint64) {
	h := newHostileFixture(t, seed)
	ends := map[string]*harness.Process{"agent": h.begin("agent"), "phone": h.begin("phone")}
	if !h.join(ends["agent"], ends["phone"]) {
		t.Fatal("the digits differ although the relay is honest")
	}
	ends["agent"].Enter("y")
	ends["agent"].Line("is in.")
	ends["phone"].Line("Connected.")
	for name, other := range map[string]string{"agent": "phone", "phone": "agent"} {
		line := fmt.Sprintf("%s %s-1000.", h.marker, name)
		ends[name].Enter(line)
		ends[other].Line(line)
	}
	h.attacker.SetMalice(0.2)
	shown := map[string]*strings.Builder{"agent": {}, "phone": {}}
	for n := range 60 {
		name := []string{"agent", "phone"}[h.rng.IntN(2)]
		p := ends[name]
		if p.Ended() {
			// The command has exited because the relay claimed that it was replaced or revoked. Restart it.
			shown[name].WriteString(p.Output.String())
			ends[name] = h.begin(name)
			continue
		}
		before := h.attacker.Steps()
		if _, err := fmt.Fprintf(p, "%s %s-%d.\n", h.marker, name, n); err != nil {
			continue // it has given up just now
		}
		for range h.rng.IntN(4) {
			h.attacker.Mischief()
		}
		h.attacker.AwaitSteps(before + 5)
	}
	h.attacker.SetMalice(0)
	for name, p := range ends {
		p.Signal(os.Interrupt)
		p.Wait()
		shown[name].WriteString(p.Output.String())
	}
	for _, broken := range h.attacker.Broken() {
		t.Error(broken)
	}
	took := 0
	for name, text := range shown {
		seen := map[string]bool{}
		for _, m := range regexp.MustCompile(regexp.QuoteMeta(h.marker)+` (agent|phone)-\d+\.`).FindAllStringSubmatch(text.String(), -1) {
			if m[1] == name || seen[m[0]] {
				t.Errorf("%s shows %q, which is its own line or a duplicate", name, m[0])
			}
			seen[m[0]] = true
			took++
		}
		if strings.Contains(text.String(), "forged") {
			t.Errorf("%s shows a forged line", name)
		}
	}
	t.Logf("%d lines were shown; the relay did %v", took, h.attacker.Done())
}
