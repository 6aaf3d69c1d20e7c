//go:build unix

package ask

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"blindpost/internal/test/harness"

	"github.com/coder/websocket"
	"google.golang.org/protobuf/proto"

	"blindpost/internal/test/rig"
	"blindpost/internal/test/util/seeds"
	"blindpost/shared/client/skald"
	"blindpost/shared/dialect/skald/skaldpb"
)

// liar is a proxy between the computer and the relay that plays a malicious relay, by injecting replayed and altered
// messages. The zero value passes everything on unchanged.
type liar struct {
	// noAcks hides the offer of acknowledged delivery, as a published relay ignores it.
	noAcks bool

	mu  sync.Mutex
	rng *rand.Rand // nil tells no lies
	// seen are the messages of both directions and all connections.
	seen []*skaldpb.Message
	lies int
}

// behind makes the computer reach its relay through a liar, and returns the certificate of that.
func (c *computer) behind(l *liar) rig.Certificate {
	cert := rig.NewCertificate(c.t)
	relay := c.url
	transport := &http.Transport{TLSClientConfig: c.relay.TLS()}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		up, _, err := websocket.Dial(r.Context(), relay, &websocket.DialOptions{HTTPClient: &http.Client{Transport: transport}})
		if err != nil {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		defer up.CloseNow()
		down, err := websocket.Accept(w, r, nil)
		if err != nil {
			return
		}
		defer down.CloseNow()
		go carry(down, up, l.fromComputer)
		carry(up, down, l.toComputer)
	}))
	server.TLS = &tls.Config{Certificates: []tls.Certificate{cert.Pair}}
	server.Config.ErrorLog = log.New(io.Discard, "", 0) // a test makes handshakes fail
	server.StartTLS()
	c.t.Cleanup(server.Close)
	c.url = "wss://" + server.Listener.Addr().String() + "/v1/ws"
	return cert
}

func carry(from, to *websocket.Conn, change func(*skaldpb.RelayFrame) []*skaldpb.RelayFrame) {
	defer to.CloseNow()
	from.SetReadLimit(1 << 20)
	for {
		f := &skaldpb.RelayFrame{}
		_, b, err := from.Read(context.Background())
		if err != nil || proto.Unmarshal(b, f) != nil {
			return
		}
		for _, f := range change(f) {
			if to.Write(context.Background(), websocket.MessageBinary, must(proto.Marshal(f))) != nil {
				return
			}
		}
	}
}

func (l *liar) fromComputer(f *skaldpb.RelayFrame) []*skaldpb.RelayFrame {
	l.mu.Lock()
	defer l.mu.Unlock()
	if f.GetAuth() != nil && l.noAcks {
		f.GetAuth().Acks = false
	}
	for _, e := range f.GetEnvelope().GetEntries() {
		if m := e.GetFrame().GetMessage(); m != nil {
			l.seen = append(l.seen, m)
		}
	}
	return []*skaldpb.RelayFrame{f}
}

// toComputer surrounds frames with messages that it has seen: as they were, reflected, in another's name, or altered.
func (l *liar) toComputer(f *skaldpb.RelayFrame) []*skaldpb.RelayFrame {
	l.mu.Lock()
	defer l.mu.Unlock()
	frames := []*skaldpb.RelayFrame{f}
	if f.GetMessage() != nil {
		l.seen = append(l.seen, f.GetMessage())
	}
	if l.rng == nil || len(l.seen) == 0 || (f.GetMessage() == nil && f.GetResults() == nil) {
		return frames
	}
	for range 4 {
		m := proto.CloneOf(l.seen[l.rng.IntN(len(l.seen))])
		switch l.rng.IntN(4) {
		case 0:
			m.Peer = l.seen[l.rng.IntN(len(l.seen))].GetPeer()
		case 1:
			m.Nonce[4+l.rng.IntN(8)]++
		case 2:
			m.Ciphertext[l.rng.IntN(len(m.Ciphertext))] ^= 1
		}
		l.lies++
		frames = slices.Insert(frames, l.rng.IntN(len(frames)+1), &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_Message{Message: m}})
	}
	return frames
}

func TestARelayWithoutAcknowledgements(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	c.behind(&liar{noAcks: true})
	p := c.pairSkaldApp("phone")
	c.start("notify", "Perhaps").Ends(statusFailed, "not confirmed for phone", "lacks acknowledged delivery")
	ask := c.start("ask", "Works all the same?")
	p.Approve("Works all the same?")
	ask.Ends(0)
}

// ask must exit with 0 only after a yes to its own request, despite replayed answers, forged messages and killed
// processes. All requests have the same title, and the test tells them apart by their detail.
func TestAskExitsZeroOnlyAfterAYesToThatRequest(t *testing.T) {
	t.Parallel()
	seed := seeds.First(t)
	rng, l := rand.New(rand.NewPCG(seed, 0)), &liar{rng: rand.New(rand.NewPCG(seed, 1))}
	c := computerAt(t, unlimitedRelay(t))
	c.behind(l)
	phones := []*harness.Phone{c.pairSkaldApp("first"), c.pairSkaldApp("second")}

	type call struct {
		*harness.Process
		detail   string
		card     harness.Request
		decision string // the only one that a phone ever sends for it
	}
	var calls []*call
	start := func() *call {
		k := &call{detail: fmt.Sprintf("call %d.", len(calls))}
		k.Process = c.start("ask", "Deploy?", "--detail", k.detail)
		k.card = phones[0].RequestWhere(k.detail, func(r harness.Request) bool { return strings.Contains(r.Body, k.detail) })
		if slices.ContainsFunc(calls, func(o *call) bool { return o.card.ID == k.card.ID }) {
			t.Errorf("seed %d: a request id came twice", seed)
		}
		calls = append(calls, k)
		return k
	}
	decide := func(p *harness.Phone, k *call) string {
		return p.Send(skald.KindApprovalResponse, skald.ApprovalResponse{RequestID: k.card.ID, Decision: k.decision})
	}
	answer := func(k *call) { decide(phones[rng.IntN(2)], k) }
	const rounds = 12
	for _, step := range rng.Perm(rounds) {
		k := start()
		for _, old := range calls { // late, and again
			if old.decision != "" {
				answer(old)
			}
		}
		switch step % 6 {
		case 0:
			k.decision = skald.DecisionApproved
			answer(k)
			k.Ends(0)
		case 1:
			k.decision = skald.DecisionRejected
			answer(k)
			k.Ends(statusRejected)
		case 2:
			k.decision = []string{"Approved", "approve", "yes", "approved "}[rng.IntN(4)]
			phones[0].Hears(decide(phones[0], k), "rejected")
			k.Signal(syscall.SIGTERM)
			k.Ends(statusInterrupted)
		case 3:
			k.Signal(os.Kill)
			k.Wait()
			k.decision = skald.DecisionApproved
		case 4, 5: // the background process dies, before a yes or while one is on its way
			pid := c.daemon()
			if step%6 == 5 {
				k.decision = skald.DecisionApproved
				answer(k)
			}
			if pid == 0 || syscall.Kill(pid, syscall.SIGKILL) != nil {
				t.Fatalf("seed %d: process %d cannot be killed", seed, pid)
			}
			var again harness.Request
			harness.Eventually(t, "the end of the call, or its new card", func() bool {
				for _, again = range phones[0].Requests() {
					if strings.Contains(again.Body, k.detail) && again.ID != k.card.ID {
						return true
					}
				}
				return k.Ended()
			})
			if !k.Ended() {
				phones[0].Hears(phones[0].Respond(k.card, harness.Yes), "rejected")
				phones[0].Respond(again, harness.No)
				k.Ends(statusRejected)
			} else if status := k.Wait(); status != 0 || k.decision == "" {
				t.Errorf("seed %d: status %d after the background process was killed: %v", seed, status, k)
			}
			k.decision = skald.DecisionApproved
		}
	}
	// All old answers once more, while a request is open that nobody answers.
	last := start()
	for _, old := range calls[:rounds] {
		phones[0].Hears(phones[0].Respond(old.card, harness.Yes), "rejected")
	}
	c.stopDaemon()
	last.Ends(statusFailed)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.lies < 100 {
		t.Errorf("the relay has lied only %d times, want at least 100", l.lies)
	}
}
