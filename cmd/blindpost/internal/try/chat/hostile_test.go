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

	"blindpost/internal/harness"

	"blindpost/shared/client/skald"
	"blindpost/shared/proof/seeds"
	"blindpost/shared/proof/skald/hostile"
)

// hostileHousehold is an agent and a client as commands, and a relay that lies.
type hostileHousehold struct {
	household
	rng    *rand.Rand
	lies   *hostile.Relay
	url    string
	marker string
}

func newHostileHousehold(t *testing.T, seed uint64) *hostileHousehold {
	marker := fmt.Sprintf("secret-%d", seed)
	h := &hostileHousehold{
		household: household{t: t, dir: t.TempDir()},
		rng:       rand.New(rand.NewPCG(seed, 3)),
		lies:      hostile.New(seed, marker),
		marker:    marker,
	}
	server := httptest.NewTLSServer(h.lies)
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
				h.lies.Step()
			case <-stop:
				return
			}
		}
	})
	t.Cleanup(func() {
		close(stop)
		relay.Wait()
		h.lies.Close()
		server.Close()
	})
	return h
}

func (h *hostileHousehold) begin(name string) *harness.Process {
	if name == "agent" {
		return start(h.t, name, RunAgent, append(h.flags("agent.json"), "--relay", h.url)...)
	}
	return start(h.t, name, RunClient, append(h.flags(name+".json"), "--name", name)...)
}

var digits = regexp.MustCompile(`\d{5}( \d{5}){5}`)

// bothDigits waits for what both ends show to be compared.
func (h *hostileHousehold) bothDigits(agent, phone *harness.Process) (here, there string) {
	agent.Line("Compare these digits")
	here = digits.FindString(agent.Line("    "))
	there = digits.FindString(phone.Line("  digits "))
	if here == "" || there == "" {
		h.t.Fatalf("the digits are %q and %q", here, there)
	}
	return here, there
}

// join pairs the phone. The person says yes only to the same digits.
func (h *hostileHousehold) join(agent, phone *harness.Process) (same bool) {
	h.t.Helper()
	code := agent.Line(`{"v":1,`)
	qr, err := skald.ParsePairingQR([]byte(code))
	if err != nil {
		h.t.Fatal(err)
	}
	h.lies.Learn(qr)
	phone.Line("paste the line")
	phone.Enter(code)
	phone.Line("Paired.")
	here, there := h.bothDigits(agent, phone)
	return here == there
}

// A relay that puts in an exchange key of its own is seen by the people who compare: the
// two commands show other digits.
func TestCommandsShowThatTheRelaySwapsKeys(t *testing.T) {
	t.Parallel()
	h := newHostileHousehold(t, 1)
	h.lies.SwapKeys(true)
	agent, phone := h.begin("agent"), h.begin("phone")
	if h.join(agent, phone) {
		t.Error("both show the same digits")
	}
	agent.Enter("n")
	agent.Line("is turned away")
	phone.Signal(os.Interrupt)
	phone.Ends(0)

	t.Log("Without that, they are the same, also for the phone that was turned away.")
	h.lies.SwapKeys(false)
	agent.Enter("/pair")
	code := agent.Line(`{"v":1,`)
	phone = start(t, "phone", RunClient, append(h.flags("phone.json"), "--pair", code)...)
	here, there := h.bothDigits(agent, phone)
	if there != here {
		t.Errorf("the digits are %q and %q", there, here)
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

// A relay that reports the true keys first, and its own while the person compares, gets no yes
// that was meant for the true ones.
func TestSwapWhileThePersonCompares(t *testing.T) {
	t.Parallel()
	h := newHostileHousehold(t, 1)
	agent, phone := h.begin("agent"), h.begin("phone")
	if !h.join(agent, phone) {
		t.Fatal("an honest relay, and other digits")
	}
	there := digits.FindString(phone.Prints(` digits .*\n`))
	h.lies.SwapLater()
	agent.Line("other keys for client 1")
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
	first, n := seeds.First(t), seeds.Env("SEEDS", 3)
	if seed := seeds.Env("SEED", 0); seed != 0 {
		first, n = seed, 1
	}
	for seed := first; seed < first+n; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { talkOverLies(t, seed) })
	}
}

func talkOverLies(t *testing.T, seed uint64) {
	h := newHostileHousehold(t, seed)
	ends := map[string]*harness.Process{"agent": h.begin("agent"), "phone": h.begin("phone")}
	if !h.join(ends["agent"], ends["phone"]) {
		t.Fatal("an honest relay, and other digits")
	}
	ends["agent"].Enter("y")
	ends["agent"].Line("is in.")
	ends["phone"].Line("Connected.")
	for name, other := range map[string]string{"agent": "phone", "phone": "agent"} {
		line := fmt.Sprintf("%s %s-1000.", h.marker, name)
		ends[name].Enter(line)
		ends[other].Line(line)
	}
	h.lies.SetMalice(0.2)
	shown := map[string]*strings.Builder{"agent": {}, "phone": {}}
	for n := range 60 {
		name := []string{"agent", "phone"}[h.rng.IntN(2)]
		p := ends[name]
		if p.Ended() {
			// It has given up: the relay says that it was replaced or revoked.
			shown[name].WriteString(p.Output.String())
			ends[name] = h.begin(name)
			continue
		}
		before := h.lies.Steps()
		if _, err := fmt.Fprintf(p, "%s %s-%d.\n", h.marker, name, n); err != nil {
			continue // it has given up just now
		}
		for range h.rng.IntN(4) {
			h.lies.Mischief()
		}
		h.lies.AwaitSteps(before + 5)
	}
	h.lies.SetMalice(0)
	for name, p := range ends {
		p.Signal(os.Interrupt)
		p.Wait()
		shown[name].WriteString(p.Output.String())
	}
	for _, broken := range h.lies.Broken() {
		t.Error(broken)
	}
	took := 0
	for name, text := range shown {
		seen := map[string]bool{}
		for _, m := range regexp.MustCompile(regexp.QuoteMeta(h.marker)+` (agent|phone)-\d+\.`).FindAllStringSubmatch(text.String(), -1) {
			if m[1] == name || seen[m[0]] {
				t.Errorf("%s shows %q", name, m[0])
			}
			seen[m[0]] = true
			took++
		}
		if strings.Contains(text.String(), "forged") {
			t.Errorf("%s shows a forged line", name)
		}
	}
	t.Logf("%d lines were shown; the relay did %v", took, h.lies.Done())
}
