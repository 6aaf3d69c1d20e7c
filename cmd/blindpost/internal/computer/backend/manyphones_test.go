package backend

import (
	"bufio"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"blindpost/internal/test/util/gobuild"
	"blindpost/shared/client/skald"
)

// BenchmarkSendToEach times one stored message to each of a computer's phones, which are all away. The computer has
// just connected, so it has no counters reserved. The sizes take turns, so that both meet the same load. The metrics
// are the time for one phone at each size, and their ratio.
func BenchmarkSendToEach(b *testing.B) {
	const few, many = 10, 1000
	r := startRelay(b)
	binary := filepath.Join(b.TempDir(), "blindpost")
	gobuild.Program(b, binary, "blindpost/cmd/blindpost")
	small := r.pairMany(b, few)
	large := r.pairMany(b, many)
	for _, way := range []struct {
		name string
		send func(*testing.B, computer) time.Duration
	}{
		{"Submit", r.submitToEach},
		{"Notify", r.notifyEach},
		{"child", func(b *testing.B, c computer) time.Duration { return r.sendToEachByChild(b, binary, c) }},
	} {
		b.Run(way.name, func(b *testing.B) {
			var toFew, toMany time.Duration
			for b.Loop() {
				toFew += way.send(b, small) / few
				toMany += way.send(b, large) / many
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(toFew.Seconds()*1000/float64(b.N), fmt.Sprintf("ms-of-%d", few))
			b.ReportMetric(toMany.Seconds()*1000/float64(b.N), fmt.Sprintf("ms-of-%d", many))
			b.ReportMetric(float64(toMany)/float64(toFew), "ratio")
		})
	}
}

// computer is a state file and its phones.
type computer struct {
	path   string
	phones []skald.PublicKey
}

// start runs an agent until stop is called, and returns once the relay has accepted its list of phones.
func (r benchRelay) start(b *testing.B, store skald.Store, newRunner func(skald.AgentConfig) func(context.Context) error) (stop func()) {
	declared := make(chan struct{})
	noteDeclared := sync.OnceFunc(func() { close(declared) })
	onEvent := func(_ context.Context, e skald.Event) {
		if _, ok := e.(skald.Declared); ok {
			noteDeclared()
		}
	}
	run := newRunner(skald.AgentConfig{Store: store, Dial: r.dial, OnEvent: onEvent, URL: r.url})
	ctx, cancel := context.WithCancel(b.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = run(ctx) })
	<-declared
	return func() {
		cancel()
		running.Wait()
	}
}

func (r benchRelay) startAgent(b *testing.B, store skald.Store) (agent *skald.Agent, stop func()) {
	stop = r.start(b, store, func(c skald.AgentConfig) func(context.Context) error {
		agent = must(skald.NewAgent(c))
		return agent.Run
	})
	return agent, stop
}

// pairMany approves the phones in the state, because each Approve would declare the whole list.
func (r benchRelay) pairMany(b *testing.B, count int) computer {
	memory := &skald.MemoryStore{}
	agent, stop := r.startAgent(b, memory)
	for range count {
		phone := must(skald.NewClient(skald.ClientConfig{Store: &skald.MemoryStore{}, Dial: r.dial}))
		if err := phone.Pair(b.Context(), must(agent.StartPairing(b.Context(), 0)).QR); err != nil {
			b.Fatal(err)
		}
		must(agent.Presence(b.Context())) // its answer follows the report of the phone
	}
	stop()
	state := must(memory.Load())
	if len(state.Peers) != count {
		b.Fatalf("%d phones have paired, want %d", len(state.Peers), count)
	}
	state.Window = nil
	c := computer{path: filepath.Join(b.TempDir(), "state.json")}
	for i := range state.Peers {
		state.Peers[i].Status = skald.StatusAuthorized
		c.phones = append(c.phones, state.Peers[i].Key)
	}
	store := must(skald.OpenFileStore(c.path))
	defer store.Close()
	if err := store.Save(state); err != nil {
		b.Fatal(err)
	}
	return c
}

// settleTime lets the wait for a new slot of counters pass, which would hide the cost of few phones.
const settleTime = 50 * time.Millisecond

func (r benchRelay) submitToEach(b *testing.B, c computer) time.Duration {
	store := must(skald.OpenFileStore(c.path))
	defer store.Close()
	agent, stop := r.startAgent(b, store)
	defer stop()
	time.Sleep(settleTime)
	began := time.Now()
	var receipts []*skald.Receipt
	for _, phone := range c.phones {
		receipts = append(receipts, must(agent.Submit(b.Context(), phone, must(agent.NewPayload("news", nil)), skald.Expendable)))
	}
	for _, receipt := range receipts {
		if err := receipt.Wait(b.Context()); err != nil {
			b.Fatal(err)
		}
	}
	return time.Since(began)
}

func (r benchRelay) notifyEach(b *testing.B, c computer) time.Duration {
	store := must(skald.OpenFileStore(c.path))
	defer store.Close()
	var inbox *skald.Inbox
	stop := r.start(b, store, func(c skald.AgentConfig) func(context.Context) error {
		inbox = must(skald.NewInbox(skald.InboxConfig{AgentConfig: c}))
		return inbox.Run
	})
	defer stop()
	time.Sleep(settleTime)
	began := time.Now()
	if err := inbox.Notify(b.Context(), skald.Notification{Body: "news"}); err != nil {
		b.Fatal(err)
	}
	return time.Since(began)
}

func (r benchRelay) sendToEachByChild(b *testing.B, binary string, c computer) time.Duration {
	cmd := exec.CommandContext(b.Context(), binary, "agent", "--json", "--relay", r.url, "--ca", r.ca, "--state", c.path)
	requests := must(cmd.StdinPipe())
	responses := bufio.NewScanner(must(cmd.StdoutPipe()))
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	await := func(part string) {
		if !responses.Scan() || !strings.Contains(responses.Text(), part) {
			b.Fatalf("the child answered %q, want %s in it", responses.Text(), part)
		}
	}
	fmt.Fprintln(requests, call("next", "{}"))
	await(`"connected"`)
	time.Sleep(settleTime)
	began := time.Now()
	for _, phone := range c.phones {
		fmt.Fprintln(requests, call("send", fmt.Sprintf(`{"phone":%q,"kind":"news"}`, phone.Hex())))
	}
	for range c.phones {
		await(`"result"`)
	}
	took := time.Since(began)
	_ = requests.Close()
	if err := cmd.Wait(); err != nil {
		b.Fatal(err)
	}
	return took
}
