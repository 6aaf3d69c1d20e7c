package scenarios

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"blindpost/shared/client/skald"
	"blindpost/shared/standalone"
)

// These tests run the Go client library against a real relay on fake time. They cover acknowledged delivery,
// in which Submit returns a receipt that resolves when the relay has accepted or refused the message.

// endpoint records what an agent or a client of the library receives.
type endpoint struct {
	w     *world
	store skald.MemoryStore
	stop  func()

	mu     sync.Mutex
	ids    []string
	faults []error
	// hold, if set, is waited for before each message.
	hold chan struct{}
}

func (e *endpoint) config(dial skald.DialOptions) skald.Config {
	return skald.Config{Store: &e.store, Dial: dial, OnEvent: func(_ context.Context, ev skald.Event) {
		if _, ok := ev.(skald.Message); ok && e.hold != nil {
			<-e.hold
		}
		e.mu.Lock()
		defer e.mu.Unlock()
		switch ev := ev.(type) {
		case skald.Message:
			var body struct{ Name string }
			if err := json.Unmarshal(ev.Payload.Body, &body); err != nil {
				e.w.T.Error(err)
			}
			e.ids = append(e.ids, body.Name)
		case skald.Fault:
			e.faults = append(e.faults, ev.Err)
		}
	}}
}

func (e *endpoint) run(run func(context.Context) error, connected func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = run(ctx)
	}()
	e.stop = func() {
		cancel()
		<-done
	}
	e.w.T.Cleanup(e.stop)
	e.w.must(connected(e.w.within(time.Hour)))
}

func (e *endpoint) got() []string {
	e.w.Settle()
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.ids)
}

func (e *endpoint) wantIDs(want []string) {
	e.w.T.Helper()
	if got := e.got(); !slices.Equal(got, want) {
		e.w.T.Fatalf("got %d messages %v\nwant %d %v", len(got), got, len(want), want)
	}
}

func (w *world) must(err error) {
	w.T.Helper()
	if err != nil {
		w.T.Fatal(err)
	}
}

func (w *world) within(d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	w.T.Cleanup(cancel)
	return ctx
}

type libAgent struct {
	*skald.Agent
	*endpoint
	dial skald.DialOptions
}

type libPhone struct {
	*skald.Client
	*endpoint
	key skald.PublicKey
}

// binary returns the options for a direct connection with binary frames.
func (w *world) binary() skald.DialOptions {
	return skald.DialOptions{DialContext: w.dialRelay, Header: overTLS}
}

// text returns the options for a connection through the proxy, with text frames.
func (p *lossyProxy) text() skald.DialOptions { return skald.DialOptions{DialContext: p.dial} }

func (w *world) libAgent(dial skald.DialOptions, change ...func(*skald.Config)) libAgent {
	e := &endpoint{w: w}
	cfg := skald.AgentConfig{Config: e.config(dial), URL: "ws://localhost", Policy: skald.TrustRelay}
	for _, f := range change {
		f(&cfg.Config)
	}
	a, err := skald.NewAgent(cfg)
	w.must(err)
	e.run(a.Run, a.WaitConnected)
	return libAgent{a, e, dial}
}

func (a libAgent) newPhone(e *endpoint) libPhone {
	c, err := skald.NewClient(skald.ClientConfig{Config: e.config(a.dial)})
	a.w.must(err)
	return libPhone{c, e, c.Identity().PublicKey()}
}

func (a libAgent) window() skald.PairingQR {
	window, err := a.StartPairing(a.w.within(time.Minute), 0)
	a.w.must(err)
	return window.QR
}

// phone pairs a phone and leaves it asleep.
func (a libAgent) phone() libPhone {
	p := a.newPhone(&endpoint{w: a.w})
	a.w.must(p.Pair(a.w.within(time.Minute), a.window()))
	a.w.Sleep(time.Second)
	return p
}

func (p libPhone) wake() { p.run(p.Run, p.WaitConnected) }

func note(id string) skald.Payload {
	return skald.Payload{Kind: skald.KindNotification, Body: fmt.Appendf(nil, `{"name":%q}`, id)}
}

// submit sends n stored messages and returns their ids and receipts.
func (a libAgent) submit(to libPhone, prefix string, n int) (ids []string, receipts []*skald.Receipt) {
	for i := range n {
		ids = append(ids, fmt.Sprint(prefix, i))
		r, err := a.Submit(a.w.within(time.Hour), to.key, note(ids[i]))
		a.w.must(err)
		receipts = append(receipts, r)
	}
	return ids, receipts
}

func (w *world) wantAccepted(receipts []*skald.Receipt) {
	w.T.Helper()
	ctx := w.within(time.Hour)
	for _, r := range receipts {
		w.must(r.Wait(ctx))
	}
}

func manyConnections(c *standalone.Config) { c.Limits.Relay.ConnectionsPerIP = 0 }

// Every accepted message arrives once and in order, no refused one arrives, and no live one overtakes.
func TestLibraryThroughALossyProxy(t *testing.T) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inBubble(t, func(t *testing.T, w *world) {
				proxy := w.lossyProxy(seed)
				agent := w.libAgent(proxy.text())
				phones := []libPhone{agent.phone(), agent.phone()}
				phones[0].wake()
				proxy.faults.Store(&faults{drop: 5, refuse: 10, repeat: 15, late: 10, cut: 4})
				sent := [2][]string{}
				receipts := map[string]*skald.Receipt{}
				for round := range 30 {
					if round == 15 {
						phones[1].wake()
					}
					i := proxy.intN(2)
					ids, rs := agent.submit(phones[i], fmt.Sprint(round, "."), 1+proxy.intN(8))
					for j, id := range ids {
						receipts[id] = rs[j]
					}
					live := fmt.Sprint(round, ".live")
					if err := agent.Send(w.within(time.Hour), phones[i].key, note(live), true); err != nil && !errors.Is(err, skald.ErrNotConnected) {
						t.Fatal(err)
					}
					sent[i] = append(append(sent[i], ids...), live)
					w.Sleep(time.Duration(proxy.intN(3)) * time.Second)
				}
				w.Sleep(time.Hour)
				proxy.faults.Store(&faults{})
				w.Sleep(time.Hour)
				accepted := 0
				for i, phone := range phones {
					got := phone.got()
					// Expect the stored messages whose receipt succeeded, and any of the live ones, in the order of sending.
					phone.wantIDs(slices.DeleteFunc(sent[i], func(id string) bool {
						if receipts[id] == nil {
							return !slices.Contains(got, id)
						}
						err := receipts[id].Wait(w.within(time.Second))
						if err == nil {
							accepted++
						} else if !skald.IsCode(err, skald.CodeQueueFull) {
							t.Fatalf("Wait for message %s = %v, want nil or queue_full", id, err)
						}
						return err != nil
					}))
				}
				if accepted < 20 {
					t.Errorf("only %d of %d were accepted, want at least 20", accepted, len(receipts))
				}
				w.WantAgrees()
			}, manyConnections, func(c *standalone.Config) {
				c.Limits.Relay.MailboxCap = 20
				c.Limits.Relay.MessagesPerMinute = 40
			})
		})
	}
}

func TestLibraryWaitsOutTheRateLimit(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		agent := w.libAgent(w.binary())
		phone := agent.phone()
		began := time.Now()
		ids, receipts := agent.submit(phone, "", 150)
		w.wantAccepted(receipts)
		if took := time.Since(began).Round(time.Minute); took != 2*time.Minute {
			t.Errorf("150 messages took %v at 60 a minute, want 2m", took)
		}
		phone.wake()
		w.Sleep(time.Second)
		phone.wantIDs(ids)
		if len(agent.faults) > 0 {
			t.Errorf("the agent reported the faults %v, want none", agent.faults)
		}
	})
}

func TestOnePhoneHoldsUpNoOtherAndNoRevocation(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		agent := w.libAgent(w.lossyProxy(1).text())
		busy := agent.phone()
		other := agent.phone()
		_, backlog := agent.submit(busy, "", 60+256) // one minute's rate limit, and a full outbox
		if _, err := agent.Submit(w.within(time.Second), busy.key, note("one more")); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("Submit to a full outbox = %v, want DeadlineExceeded", err)
		}
		_, receipts := agent.submit(other, "", 1)
		w.must(receipts[0].Wait(w.within(time.Minute))) // with the next budget
		w.must(agent.Revoke(w.within(time.Second), busy.key))
		if err := backlog[len(backlog)-1].Wait(w.within(time.Second)); !errors.Is(err, skald.ErrUnknownPeer) {
			t.Errorf("Wait for the last message to the revoked phone = %v, want ErrUnknownPeer", err)
		}
	})
}

func TestSendReportsARefusalAsAFault(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		agent := w.libAgent(w.binary())
		phone := agent.phone()
		for i := range 3 {
			w.must(agent.Send(t.Context(), phone.key, note(fmt.Sprint(i)), false))
		}
		_, err := agent.Presence(t.Context())
		w.must(errors.Join(err, agent.Flush(t.Context())))
		if len(agent.faults) != 2 || !skald.IsCode(agent.faults[1], skald.CodeQueueFull) {
			t.Errorf("the agent reported the faults %v, want two for queue_full", agent.faults)
		}
	}, func(c *standalone.Config) { c.Limits.Relay.MailboxCap = 1 })
}

func TestABurstSharesEnvelopesAndIsSentBeforeRunEnds(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		proxy := w.lossyProxy(1)
		agent := w.libAgent(proxy.text())
		phone := agent.phone()
		proxy.frames.Store(0)
		ids, receipts := agent.submit(phone, "", 50)
		agent.stop()
		w.wantAccepted(receipts)
		phone.wake()
		w.Sleep(time.Second)
		phone.wantIDs(ids)
		if n := proxy.frames.Load(); n > 6 {
			t.Errorf("%d frames for 50 messages, an Auth and the acknowledgements, want at most 6", n)
		}
	})
}

func TestAPhoneSurvivesACrashInTheHandler(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		agent := w.libAgent(w.binary())
		stuck := agent.phone()
		stuck.hold = make(chan struct{})
		defer close(stuck.hold)
		stuck.wake()
		ids, receipts := agent.submit(stuck, "", 3)
		w.wantAccepted(receipts)
		w.Sleep(time.Minute) // it answers pings all the while

		state, err := stuck.store.Load()
		w.must(err)
		restarted := &endpoint{w: w}
		w.must(restarted.store.Save(state))
		for range 2 { // the second run gets nothing
			agent.newPhone(restarted).wake()
			w.Sleep(time.Second)
			restarted.wantIDs(ids)
			restarted.stop()
		}
	})
}

func TestAnAgentSurvivesACrashDuringABacklog(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		stuck := w.libAgent(w.binary())
		phone := stuck.phone()
		stuck.hold = make(chan struct{})
		defer close(stuck.hold)
		phone.wake()
		var ids []string
		for i := range 80 {
			ids = append(ids, fmt.Sprint(i))
			receipt, err := phone.Submit(t.Context(), note(ids[i]))
			w.must(err)
			w.must(receipt.Wait(w.within(time.Hour)))
		}
		w.Sleep(time.Minute)

		state, err := stuck.store.Load()
		w.must(err)
		var saved skald.MemoryStore
		w.must(saved.Save(state))
		w.libAgent(w.binary(), func(c *skald.Config) { c.Store = &saved }).wantIDs(ids)
	})
}

// The channel has room for two messages when Run is told to stop. The same client then runs again.
func TestWhatToChannelDropsAtAStopComesAgain(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		agent := w.libAgent(w.binary())
		phone := agent.phone()
		ids, receipts := agent.submit(phone, "", 5)
		w.wantAccepted(receipts)
		messages := make(chan skald.Event, 2)
		toChannel := skald.ToChannel(messages)
		config := phone.config(agent.dial)
		record := config.OnEvent
		config.OnEvent = func(ctx context.Context, e skald.Event) {
			if _, isMessage := e.(skald.Message); isMessage {
				toChannel(ctx, e)
			}
		}
		client, err := skald.NewClient(skald.ClientConfig{Config: config})
		w.must(err)
		for _, received := range []int{2, 4, 5, 5} {
			phone.run(client.Run, client.WaitConnected)
			w.Sleep(time.Second)
			phone.stop()
			for len(messages) > 0 {
				record(t.Context(), <-messages)
			}
			phone.wantIDs(ids[:received])
		}
	})
}

func TestReceiptsWithoutAcknowledgements(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		agent := w.libAgent(w.binary(), func(c *skald.Config) { c.DisableAcks = true })
		phone := agent.phone()
		phone.wake()
		ids, receipts := agent.submit(phone, "", 2)
		if err := receipts[1].Wait(t.Context()); !errors.Is(err, skald.ErrUnconfirmed) || agent.Acknowledged() || !phone.Acknowledged() {
			t.Errorf("Wait = %v, want ErrUnconfirmed, with acknowledgements negotiated only by the phone", err)
		}
		phone.wantIDs(ids)
	})
}

func TestAReceiptFailsWhenRunEndsFirst(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		proxy := w.lossyProxy(1)
		agent := w.libAgent(proxy.text())
		phone := agent.phone()
		proxy.faults.Store(&faults{drop: 100})
		_, receipts := agent.submit(phone, "", 1)
		w.must(agent.Send(t.Context(), phone.key, note("sent"), false))
		agent.stop()
		if err := receipts[0].Wait(t.Context()); !errors.Is(err, skald.ErrNotConnected) || len(agent.faults) != 1 {
			t.Errorf("Wait = %v with the faults %v, want ErrNotConnected and one fault", err, agent.faults)
		}
	})
}

func TestPairingThroughAGatewayThatRefuses(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		proxy := w.lossyProxy(1)
		agent := w.libAgent(w.binary())
		agent.dial = proxy.text()

		phone := agent.newPhone(&endpoint{w: w})
		proxy.refuseNext.Store(2)
		w.must(phone.Pair(w.within(time.Minute), agent.window()))
		phone.wake()
		w.Sleep(time.Second)

		phone = agent.newPhone(&endpoint{w: w})
		proxy.loseNext.Store(1) // the relay pairs it, and the phone hears an error
		if err := phone.Pair(w.within(time.Minute), agent.window()); !errors.Is(err, skald.ErrUnconfirmed) {
			t.Fatalf("Pair = %v, want ErrUnconfirmed", err)
		}
		phone.wake()
	})
}
