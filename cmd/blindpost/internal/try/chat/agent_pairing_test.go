package chat

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/shared/client/skald"
)

// pairingFixture is an agent's chat without a relay, with clients that wait to be let in.
type pairingFixture struct {
	*agentChat
	t       *testing.T
	printed bytes.Buffer
	clients []skald.PublicKey
}

func newPairingFixture(t *testing.T, clients int) *pairingFixture {
	k := &pairingFixture{t: t, agentChat: newAgentChat()}
	state := skald.State{Role: skald.RoleAgent, Seed: skald.Seed{1}}
	for i := range clients {
		key := skald.PublicKey{byte(i + 1)}
		k.clients = append(k.clients, key)
		state.Peers = append(state.Peers, skald.PeerState{
			Key: key, Exchange: skald.ExchangeKey{byte(i + 1)}, Status: skald.StatusPending,
		})
	}
	var err error
	k.agent, err = skald.NewAgent(skald.AgentConfig{
		URL: "wss://relay.test", Store: skald.NewMemoryStore(state),
	})
	if err != nil {
		t.Fatal(err)
	}
	k.chatLoop = newChatLoop(t.Context(), cli.Env{Stdin: strings.NewReader(""), Stdout: &k.printed, Stderr: &k.printed}, new(chatFlags))
	k.party = k.agentChat
	k.session = k.agent
	k.commands = append(k.ownCommands(), k.commands...)
	return k
}

// reports simulates the relay's pairing request for client n.
func (k *pairingFixture) reports(n int) {
	p := k.agent.Peers()[n-1]
	f, _ := k.agent.Fingerprint(p.Key)
	k.onPairingRequest(k.t.Context(), skald.PairingRequest{Peer: p, Fingerprint: f, Expected: true})
}

// types enters a line and returns what is printed then.
func (k *pairingFixture) types(text string) string { return k.typed(text, time.Now()) }

func (k *pairingFixture) typed(text string, at time.Time) string {
	k.printed.Reset()
	k.handleInput(k.t.Context(), line{text: text, at: at})
	return k.printed.String()
}

// status is the status of client n.
func (k *pairingFixture) status(n int) skald.Status { return k.agent.Peers()[n-1].Status }

func (k *pairingFixture) want(n int, want skald.Status) {
	k.t.Helper()
	if got := k.status(n); got != want {
		k.t.Errorf("client %d is %s, want %s; printed:\n%s", n, got, want, k.printed.String())
	}
}

// A yes is for the question on the screen, which is the oldest one, whatever a relay reports
// meanwhile.
func TestYesIsForTheQuestionOnTheScreen(t *testing.T) {
	k := newPairingFixture(t, 3)
	k.reports(1)
	before := time.Now()
	k.printed.Reset()
	k.reports(2)
	k.reports(3)
	if text := k.printed.String(); digits.MatchString(text) {
		t.Errorf("two questions are on the screen: %s", text)
	}
	if text := k.types("y"); !strings.Contains(text, "Client 2 wants in. Compare") {
		t.Errorf("the next question is not asked: %s", text)
	}
	k.want(1, skald.StatusAuthorized)
	k.want(2, skald.StatusPending)

	t.Log("A second yes was typed before the second question was there.")
	if text := k.typed("y", before); !strings.Contains(text, "does not count") || !digits.MatchString(text) {
		t.Errorf("an early yes printed %q, want it ignored and the digits shown again", text)
	}
	k.want(2, skald.StatusPending)

	t.Log("Another one is asked first, and then the second again.")
	if text := k.types("/allow 3"); !strings.Contains(text, "Client 3 wants in. Compare") {
		t.Errorf("/allow 3 printed %q, want the question about client 3", text)
	}
	k.want(3, skald.StatusPending)
	if text := k.types("/deny 3"); !strings.Contains(text, "Client 2 wants in. Compare") {
		t.Errorf("/deny 3 printed %q, want the question about client 2", text)
	}
	k.types("YES")
	k.want(2, skald.StatusAuthorized)
	k.want(3, skald.StatusDenied)
}

// If the keys have changed and that event is still queued, the change is detected when the user says yes.
func TestYesForKeysThatHaveChanged(t *testing.T) {
	k := newPairingFixture(t, 1)
	p := k.agent.Peers()[0]
	f, _ := k.agent.Fingerprint(p.Key)
	before := f
	before[0]++
	k.onPairingRequest(t.Context(), skald.PairingRequest{Peer: p, Fingerprint: before, Expected: true})
	if text := k.types("y"); !strings.Contains(text, "different keys for client 1") || digits.MatchString(text) {
		t.Errorf("a yes printed %q, want a warning about the changed keys, without digits", text)
	}
	k.reports(1) // now the report comes
	for _, answer := range []string{"y", "/allow 1", before.String(), f.String()[:5]} {
		k.types(answer)
		k.want(1, skald.StatusPending)
	}
	k.types(f.String())
	k.want(1, skald.StatusAuthorized)
}

// What was meant as an answer goes to no client.
func TestAnswersAreNotChat(t *testing.T) {
	k := newPairingFixture(t, 2)
	k.reports(1)
	k.types("y")
	k.reports(2)
	for _, text := range []string{"yes.", "ja", "Y!", "01234 56789", "hello"} {
		if got := k.types(text); !strings.Contains(got, "not sent to anyone") || !strings.Contains(got, "y or n") || len(k.held) > 0 {
			t.Errorf("typing %q printed %q and held %q, want the question repeated and nothing held", text, got, k.held)
		}
	}
	k.want(2, skald.StatusPending)
	f, _ := k.agent.Fingerprint(k.clients[1])
	k.types(f.String())
	k.want(2, skald.StatusAuthorized)
}

// A line that was held for a connection does not answer a question that is asked later.
func TestHeldLinesAreNoAnswers(t *testing.T) {
	k := newPairingFixture(t, 1)
	k.types("y")
	if len(k.held) != 1 {
		t.Fatalf("the held lines are %q, want one", k.held)
	}
	k.types("/allow 1")
	k.chatLoop.connected(t.Context())
	k.want(1, skald.StatusPending)
}

// A message may wait for its turn on the screen while its sender is revoked.
func TestNothingIsShownOfARevokedClient(t *testing.T) {
	k := newPairingFixture(t, 1)
	k.reports(1)
	k.types("y")
	p, err := k.agent.NewPayload(skald.KindNotification, skald.Notification{Body: "open the door"})
	if err != nil {
		t.Fatal(err)
	}
	shown := func() bool {
		k.printed.Reset()
		k.message(t.Context(), skald.Message{From: k.clients[0], Payload: p})
		return strings.Contains(k.printed.String(), "open the door")
	}
	if !shown() {
		t.Fatal("a message of an authorized client was not shown")
	}
	k.types("/revoke 1")
	if shown() {
		t.Error("a message is shown after the revocation")
	}
}
