package skald

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"blindpost/internal/test/util/seeds"
	"blindpost/shared/dialect/skald/skaldpb"
)

// testInbox is an Inbox that runs.
type testInbox struct {
	*Inbox
	testAgent
}

func (r *fakeRelay) inbox(t *testing.T, store Store) testInbox {
	t.Helper()
	rec := newRecorder(t)
	in, err := NewInbox(InboxConfig{
		Label: "desk",
		Store: store, OnEvent: ToChannel(rec.events), Dial: r.dial, URL: r.url, Policy: TrustRelay,
	})
	if err != nil {
		t.Fatal(err)
	}
	rec.start(in.Run)
	next[Connected](t, rec)
	return testInbox{in, testAgent{in.Agent(), rec}}
}

func (r *fakeRelay) phone(t *testing.T, in testInbox) testClient {
	t.Helper()
	return r.join(t, in.testAgent, func(c *ClientConfig) { c.Rand = nil })
}

// asked is a call of Ask. Its result may be read when ended says so.
type asked struct {
	cancel context.CancelFunc
	done   chan struct{}
	answer Answer
	err    error
}

func (in testInbox) ask(t *testing.T, r Request, timeout time.Duration) *asked {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	a := &asked{cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(a.done)
		a.answer, a.err = in.Ask(ctx, r)
	}()
	synctest.Wait()
	return a
}

func (a *asked) ended() bool {
	synctest.Wait()
	select {
	case <-a.done:
		return true
	default:
		return false
	}
}

// bodiesOf drains a client's events, and returns the bodies of its messages of one kind.
func bodiesOf[T any](t *testing.T, c testClient, kind Kind) (bodies []T) {
	t.Helper()
	for _, m := range ofType[Message](c.rest()) {
		var body T
		if m.Payload.Kind != kind {
			continue
		}
		if err := m.Payload.Decode(&body); err != nil {
			t.Fatal(err)
		}
		bodies = append(bodies, body)
	}
	return bodies
}

// lastList returns the newest list of open requests that a phone has received. Its Badge is their number.
func lastList(t *testing.T, c testClient) InboxUpdate {
	t.Helper()
	lists := bodiesOf[InboxUpdate](t, c, KindInboxUpdate)
	if len(lists) == 0 {
		t.Fatal("the phone received no inbox update, want at least one")
	}
	return lists[len(lists)-1]
}

func respond(t *testing.T, c testClient, id, decision string) Payload {
	t.Helper()
	p, err := c.NewPayload(KindApprovalResponse, ApprovalResponse{RequestID: id, Decision: decision})
	if err != nil {
		t.Fatal(err)
	}
	_ = c.Send(t.Context(), p, false) // a revoked phone has no connection
	return p
}

// Twenty requests to two phones are all answered, and the inbox never exceeds Skald's 60 messages a minute.
func TestTwentyRequestsStayWithinTheRateLimit(t *testing.T) {
	for _, gap := range []time.Duration{0, 300 * time.Millisecond, 1500 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			r := newPipeRelay(t)
			in := r.inbox(t, &MemoryStore{})
			phone, other := r.phone(t, in), r.phone(t, in)
			var mu sync.Mutex
			var sent []time.Time
			r.misbehave(hooks{intercept: func(p *fakePeer, f *skaldpb.RelayFrame) bool {
				mu.Lock()
				defer mu.Unlock()
				if p.key == p.ns.agent && f.GetMessage() != nil {
					sent = append(sent, time.Now())
				}
				return false
			}})
			var calls []*asked
			for i := range 20 {
				calls = append(calls, in.ask(t, Request{Text: fmt.Sprint(i)}, time.Hour))
				time.Sleep(gap)
			}
			time.Sleep(6 * time.Second)
			list := lastList(t, phone)
			if list.Badge != 20 || list.Approvals[0].Summary != "19" {
				t.Fatalf("the list has %d requests and begins with %q, want 20, beginning with 19", list.Badge, list.Approvals[0].Summary)
			}
			for i, card := range list.Approvals {
				respond(t, phone, card.RequestID, DecisionApproved)
				if c := calls[19-i]; !c.ended() || !c.answer.Approved || c.answer.From != phone.Identity().PublicKey() {
					t.Fatalf("request %d is not approved", 19-i)
				}
				time.Sleep(gap)
			}
			time.Sleep(time.Minute)
			if left := lastList(t, other).Badge; left != 0 {
				t.Errorf("the other phone still has %d cards, want 0", left)
			}
			mu.Lock()
			defer mu.Unlock()
			for i := 60; i < len(sent); i++ {
				if sent[i].Sub(sent[i-60]) <= time.Minute {
					t.Fatalf("with requests %v apart, the inbox sent 61 messages in %v, want at most 60 a minute", gap, sent[i].Sub(sent[i-60]))
				}
			}
		})
	}
}

func TestADetailIsCutOnlyIfThatIsAllowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPipeRelay(t)
		in := r.inbox(t, &MemoryStore{})
		phone := r.phone(t, in)
		plan := Request{Text: "Apply?", Detail: strings.Repeat("x", MaxRequestText) + "destroy the database"}
		if _, err := in.Ask(t.Context(), plan); !errors.Is(err, ErrTooLarge) {
			t.Errorf("Ask with an oversized detail = %v, want ErrTooLarge", err)
		}
		plan.AllowCut = true
		in.ask(t, plan, time.Hour)
		if list := lastList(t, phone); len(list.Approvals) != 1 || !list.Approvals[0].Cut {
			t.Errorf("with AllowCut the phone has %d requests, want one that is marked as cut", len(list.Approvals))
		}
	})
}

// The list of open requests must fit into one message of 65,000 bytes. That holds two large requests, so a third
// waits until one has ended.
func TestRequestsWaitForRoomInTheList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPipeRelay(t)
		in := r.inbox(t, &MemoryStore{})
		phone := r.phone(t, in)
		large := Request{Text: "large", Detail: strings.Repeat("x", 23_000)}
		first := in.ask(t, large, time.Hour)
		in.ask(t, large, time.Hour)
		in.ask(t, Request{Text: "third", Detail: large.Detail}, time.Hour)
		impatient := in.ask(t, large, time.Second)
		for range 200 {
			in.ask(t, Request{Text: "small"}, time.Minute)
		}
		time.Sleep(2 * time.Minute)
		if list := lastList(t, phone); list.Badge != 2 || !errors.Is(impatient.err, ErrInboxFull) {
			t.Fatalf("the list has %d requests, and Ask without room = %v, want 2 and ErrInboxFull", list.Badge, impatient.err)
		}
		first.cancel()
		if card := lastList(t, phone).Approvals[0]; card.Summary != "third" || card.Detail != large.Detail || card.Cut {
			t.Errorf("the newest card is %q with %d bytes, want the third request, uncut", card.Summary, len(card.Detail))
		}
		largest := 0
		for _, m := range r.messages() {
			largest = max(largest, len(m.GetCiphertext()))
		}
		if largest > MaxStoredCiphertext || largest < 64_000 { // compressed it would be a few thousand
			t.Errorf("the largest list had %d bytes, want 64,000 to MaxStoredCiphertext", largest)
		}
	})
}

func TestAnEmptyListHasNoNull(t *testing.T) {
	doc, err := encodeJSON(InboxUpdate{})
	if want := `{"badge":0,"approvals":[],"clarifications":[],"elicitations":[]}`; string(doc) != want {
		t.Errorf("encoded update = %s, %v, want %s", doc, err, want)
	}
}

// The inbox resends an acknowledgement that the rate limit has blocked. It acknowledges a duplicate response like
// the original, and a different response to the same request as not accepted.
func TestAnAckIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPipeRelay(t)
		in := r.inbox(t, &MemoryStore{})
		phone := r.phone(t, in)
		in.ask(t, Request{Text: "?"}, time.Hour)
		id := lastList(t, phone).Approvals[0].RequestID
		r.misbehave(hooks{intercept: func(p *fakePeer, f *skaldpb.RelayFrame) bool {
			if p.key == p.ns.agent {
				p.out <- errorFrame(CodeRateLimited)
			}
			return p.key == p.ns.agent
		}})
		yes := respond(t, phone, id, DecisionApproved)
		time.Sleep(55 * time.Second)
		r.misbehave(hooks{})
		time.Sleep(10 * time.Second)
		want := ResponseAck{RefID: yes.ID, Accepted: true}
		if acks := bodiesOf[ResponseAck](t, phone, KindAck); len(acks) != 1 || acks[0] != want {
			t.Fatalf("acknowledgements after the rate limit = %v, want one that accepts the response", acks)
		}
		if err := phone.Send(t.Context(), yes, false); err != nil {
			t.Fatal(err)
		}
		again := respond(t, phone, id, DecisionApproved)
		if acks := bodiesOf[ResponseAck](t, phone, KindAck); len(acks) != 2 || acks[0] != want || acks[1] != (ResponseAck{RefID: again.ID}) {
			t.Errorf("acknowledgements for a duplicate and a second approval = %v, want accepted and not accepted", acks)
		}
	})
}

// Ask must return only an answer that an authorised phone gave to that request before it ended. That holds
// although the relay delays and repeats messages, returns them to their sender or changes their sender, and
// although callers give up, the inbox restarts and a phone is revoked.
func TestAskReturnsOnlyWhatAPhoneHasSaid(t *testing.T) {
	first := seeds.First(t)
	approvals := 0
	for seed := first; seed < first+30; seed++ {
		synctest.Test(t, func(t *testing.T) { approvals += askAmongLies(t, seed) })
	}
	if approvals < 10 {
		t.Errorf("only %d requests were approved, want at least 10 for a meaningful test", approvals)
	}
}

// askAmongLies runs one random scenario with a dishonest relay, and returns how many requests were approved.
func askAmongLies(t *testing.T, seed uint64) (approvals int) {
	rng := rand.New(rand.NewPCG(seed, 0))
	r := newPipeRelay(t)
	store := &MemoryStore{}
	in := r.inbox(t, store)
	phones := []testClient{r.phone(t, in), r.phone(t, in)}
	keys := []PublicKey{phones[0].Identity().PublicKey(), phones[1].Identity().PublicKey()}
	var mu sync.Mutex
	var seen []*skaldpb.Message // a phone's messages reach the agent only when the test forwards them
	r.misbehave(hooks{intercept: func(p *fakePeer, f *skaldpb.RelayFrame) bool {
		mu.Lock()
		defer mu.Unlock()
		m := proto.CloneOf(f.GetMessage())
		if m == nil {
			return false
		}
		seen = append(seen, m)
		if p.key != p.ns.agent {
			m.Peer = []byte(p.key)
		}
		return p.key != p.ns.agent
	}})
	// deliver gives the agent the newest captured message, or else a random one whose sender may be forged.
	deliver := func(newest bool) {
		synctest.Wait()
		mu.Lock()
		defer mu.Unlock()
		if len(seen) == 0 {
			return
		}
		m := seen[len(seen)-1]
		if !newest {
			m = proto.CloneOf(seen[rng.IntN(len(seen))])
			if rng.IntN(3) == 0 {
				m.Peer = keys[rng.IntN(2)][:]
			}
		}
		r.peer(in.Identity().PublicKey()).out <- &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_Message{Message: m}}
	}
	type said struct {
		call     int
		from     PublicKey
		approved bool
	}
	var calls []*asked
	ids := map[int]string{}
	counts := map[said]bool{}
	checked := map[int]bool{}
	revoked := PublicKey{}
	deadlines := map[int]time.Time{}
	abandoned := map[int]bool{}
	// Each step does one random thing, and then checks the calls that have ended against counts, the valid answers
	// that phones have given.
	for range 80 {
		pick := len(calls) - 1 - rng.IntN(min(len(calls), 3)+1)
		switch n := rng.IntN(20); {
		case n < 4 || pick < 0:
			timeout := time.Duration(1+rng.IntN(30)) * time.Second
			deadlines[len(calls)] = time.Now().Add(timeout)
			calls = append(calls, in.ask(t, Request{Text: "Deploy?", Detail: fmt.Sprint(len(calls))}, timeout))
		case n < 10 && ids[pick] != "":
			i := rng.IntN(2)
			decision := []string{DecisionApproved, DecisionApproved, DecisionRejected, "yes"}[rng.IntN(4)]
			if decision != "yes" {
				counts[said{pick, keys[i], decision == DecisionApproved}] = true
			}
			respond(t, phones[i], ids[pick], decision)
			if rng.IntN(2) == 0 {
				deliver(true)
			}
		case n < 15:
			deliver(false)
		case n < 17:
			time.Sleep(time.Duration(rng.IntN(8000)) * time.Millisecond)
		case n == 17:
			calls[pick].cancel()
			abandoned[pick] = true
		case n == 18:
			_ = in.recorder.stop()
			in = r.inbox(t, store)
		case rng.IntN(4) == 0:
			revoked = keys[1]
			if in.Revoke(t.Context(), revoked) != nil {
				t.Fatalf("seed %d: failed to revoke", seed)
			}
		}
		for _, list := range bodiesOf[InboxUpdate](t, phones[0], KindInboxUpdate) {
			for _, card := range list.Approvals {
				var call int
				_, _ = fmt.Sscan(card.Detail, &call)
				ids[call] = card.RequestID
			}
		}
		for i, c := range calls {
			if checked[i] || !c.ended() {
				continue
			}
			checked[i] = true
			a := c.answer
			if (c.err != nil && a != (Answer{})) || (c.err == nil && (!counts[said{i, a.From, a.Approved}] || a.From == revoked || abandoned[i] || !time.Now().Before(deadlines[i]))) {
				t.Errorf("seed %d: Ask %d = %+v, %v, want an error alone, or a timely answer of an authorised phone", seed, i, a, c.err)
			}
			if a.Approved {
				approvals++
			}
		}
	}
	return approvals
}

func TestOnlyWhatWouldNotFitIsCompressed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPipeRelay(t)
		a, c := r.pair(t, nil, nil)
		for i, tt := range []struct {
			size        int
			live, plain bool
		}{{2000, false, true}, {64_000, false, true}, {66_000, false, false}, {500_000, true, true}, {530_000, true, false}} {
			if err := a.Send(t.Context(), c.Identity().PublicKey(), note(t, strings.Repeat("x", tt.size)), tt.live); err != nil {
				t.Fatal(err)
			}
			got := len(textOf(next[Message](t, c.recorder).Payload))
			if sent := len(r.messages()[i].GetCiphertext()); got != tt.size || sent > tt.size != tt.plain {
				t.Errorf("Send of %d bytes wrote %d and delivered %d, want all delivered, and compression only above the size limit", tt.size, sent, got)
			}
		}
	})
}

func TestPairingLink(t *testing.T) {
	q := PairingQR{RelayURL: "wss://relay.example/v1/ws", AgentKey: PublicKey{1}, Namespace: NamespaceOf(PublicKey{1}), Token: PairingToken{2}}
	link, err := q.Link("https://relay.example/app/", "a&b #+é")
	if err != nil {
		t.Fatal(err)
	}
	code, _ := q.Marshal()
	for text, name := range map[string]string{link + "\n": "a&b #+é", string(code): ""} {
		if got, computer, err := ParsePairingLink(text); got != q || computer != name {
			t.Errorf("ParsePairingLink = %v, %q, %v, want the original code and name", got, computer, err)
		}
	}
	for _, bad := range []string{"", "https://relay.example/app/", link[:100], link + "&pair=e30", "https://relay.example/#pair=%zz"} {
		if _, _, err := ParsePairingLink(bad); err == nil {
			t.Errorf("ParsePairingLink(%q) succeeded, want an error", bad)
		}
	}
}
