package scenarios

import (
	"context"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"blindpost/internal/test/emulator/pushtest"
	"blindpost/internal/test/skald/rawpeer"
	"blindpost/internal/test/util/seeds"
	"blindpost/internal/test/util/shortform"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/push"
	"blindpost/shared/push/apns"
	"blindpost/shared/push/fcm"
	"blindpost/shared/standalone"
)

// pipeListener is an in-memory listener with its dial function, for use in a bubble.
type pipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func newPipeListener() *pipeListener {
	return &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error   { l.once.Do(func() { close(l.closed) }); return nil }
func (l *pipeListener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 443} }

func (l *pipeListener) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	client, server := net.Pipe()
	select {
	case l.conns <- server:
		return client, nil
	case <-l.closed:
		return nil, net.ErrClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// providers are the real senders with mocks of both providers, in a bubble.
type providers struct {
	apple  *pushtest.APNs
	google *pushtest.FCM
	close  func()

	mu     sync.Mutex
	rand   *rand.Rand
	faults int           // injected so far
	clock  time.Duration // the offset of the relay's clock
}

const manyFaults = 1000

func (p *providers) now() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Now().Add(p.clock)
}

func (p *providers) setClock(wrong time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.clock = wrong
}

// fault draws a provider's next fault, which may be none.
func (p *providers) fault() pushtest.Fault {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := []pushtest.Fault{
		{}, {}, {}, {},
		{Reset: true}, {Reset: true, After: true}, {Cut: true}, {Cut: true, After: true}, {GoAway: true},
		{Delay: 5 * time.Second}, {Delay: time.Minute},
		{Status: 429, Body: `{"reason":"TooManyRequests"}`}, {Status: 429, Header: map[string]string{"Retry-After": "90"}},
		{Status: 503, Body: `{"reason":"Shutdown"}`}, {Status: 500, Body: pushtest.Refusal(500, "INTERNAL", "", "INTERNAL", "")},
		{Status: 400, Body: `{"reason":`}, {Status: 200, Body: `<html>`, Header: map[string]string{"Apns-Id": ""}}, {Status: 410, Body: `<html>`},
		{Status: 403, Body: `{"reason":"ExpiredProviderToken"}`},
		{Status: 401, Body: pushtest.Refusal(401, "UNAUTHENTICATED", "", "", "")},
	}
	f := all[p.rand.IntN(len(all))]
	if f.Status != 0 || f.Reset || f.Cut || f.GoAway || f.Delay != 0 {
		p.faults++
	}
	return f
}

// draw returns a random number below n. The mocks draw their faults at the same time.
func (p *providers) draw(n int) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.rand.IntN(n)
}

func (p *providers) injected() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.faults
}

func newProviders(t *testing.T, seed uint64, w *world, c *standalone.Config) *providers {
	t.Helper()
	text, public, err := pushtest.APNsKey()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(err)
	p := &providers{rand: rand.New(rand.NewPCG(seed, 1))}
	toApple := newPipeListener()
	toGoogle := newPipeListener()
	p.apple, err = pushtest.NewAPNsOn(toApple, public, time.Now)
	must(err)
	p.google, err = pushtest.NewFCMOn(toGoogle, time.Now)
	must(err)
	key, err := apns.ReadKey(text)
	must(err)
	account, err := fcm.ReadAccount(p.google.Account())
	must(err)
	ios, err := apns.New(apns.Options{
		Key: key, KeyID: p.apple.KeyID, TeamID: p.apple.TeamID, Topic: p.apple.Topic, URLs: [2]string{p.apple.URL(), p.apple.URL()},
		RootCAs: p.apple.Roots(), Dial: toApple.dial, Now: p.now, Log: c.Log,
	})
	must(err)
	android, err := fcm.New(fcm.Options{Account: account, URL: p.google.URL(), RootCAs: p.google.Roots(), Dial: toGoogle.dial, Now: p.now, Log: c.Log})
	must(err)
	c.Pusher = push.ByPlatform{push.IOS: ios, push.Android: android}
	c.Now = p.now
	p.close = func() {
		ios.CloseIdle()
		android.CloseIdle()
		p.apple.Close()
		p.google.Close()
	}
	w.Secrets.Add("a key of APNs", []byte(strings.Split(text, "\n")[1]))
	return p
}

// Whatever the providers, the network, the clock and the process do: when the faults are
// over, every phone that is absent and has something waiting is woken.
func TestThousandFaultsOfPush(t *testing.T) {
	shortform.Skip(t)
	first := seeds.First(t)
	var p *providers
	var w *world
	inBubble(t, func(t *testing.T, in *world) {
		w = in
		w.Loud = true
		w.Failing = true
		w.Shutdown(0)
		p = newProviders(t, first, w, &w.Cfg)
		defer p.close()
		w.Open()
		h := w.namespace()
		agent := h.agent.connect()
		for i := range 8 {
			phone := h.phone()
			phone.Token = hex.EncodeToString(rawpeer.Random(32))
			if i%2 == 1 {
				phone.Platform = skaldpb.Platform_PLATFORM_ANDROID
				phone.Token = "registration:" + phone.Token
				p.google.Install(phone.Token)
			} else {
				p.apple.Install(phone.Token)
			}
			w.Secrets.Add("a token", []byte(phone.Token))
			h.pair(agent, phone)
		}
		agent.close()
		p.apple.Inject(p.fault)
		p.google.Inject(p.fault)
		waits := map[string]time.Time{} // when the last message for a phone was sent
		tokens := func() []string {
			var all []string
			for _, s := range slices.Concat(p.apple.Sent(), p.google.Sent()) {
				if s.Status == 200 {
					all = append(all, fmt.Sprint(s.At.UnixNano())+" "+s.Target)
				}
			}
			return all
		}
		var woken []string
		crashes := 0
		// Each round may send a message, empty a mailbox, crash the relay, revoke its FCM access token or set its
		// clock.
		for round := 0; p.injected() < manyFaults; round++ {
			if round > 5000 {
				t.Fatalf("only %d faults were injected in 5000 rounds, want %d", p.injected(), manyFaults)
			}
			phone := h.phones[p.draw(len(h.phones))]
			switch n := p.draw(40); {
			case n < 12:
				a := h.agent.connect()
				a.post(phone, w.message(100+5000*p.draw(2)))
				w.Settle()
				a.close()
				w.Settle()
				waits[phone.Token] = time.Now()
			case n < 16:
				c := phone.connect()
				w.Sleep(time.Second)
				c.close()
				w.Settle()
				delete(waits, phone.Token)
			case n == 16 && round%3 == 0:
				crashes++
				w.Crash()
				w.Open()
			case n == 17:
				p.google.Revoke()
			case n == 18:
				p.setClock(time.Duration(p.draw(7200)-3600) * time.Second)
			case n == 19:
				p.setClock(0)
			}
			w.Sleep(time.Duration(p.draw(120)) * time.Second)
			woken = append(woken, tokens()...)
		}
		p.apple.Inject(nil)
		p.google.Inject(nil)
		p.setClock(0)
		w.Sleep(3 * time.Hour)
		woken = append(woken, tokens()...)
		for token, since := range waits {
			if !slices.ContainsFunc(woken, func(s string) bool {
				at, target, _ := strings.Cut(s, " ")
				return target == token && at >= fmt.Sprint(since.UnixNano())
			}) {
				t.Errorf("no push to %.20s was accepted after its message of %v, want at least one", token, since)
			}
		}
		t.Logf("%d faults, %d crashes, %d pushes taken, %d phones waiting at the end", p.injected(), crashes, len(woken), len(waits))
	}, func(c *standalone.Config) {
		c.Limits.Relay.ConnectionsPerIP = 0
		c.Limits.Relay.ConnectionsPerSite = 0
		c.Limits.Relay.MessagesPerMinute = 0
		c.Limits.Relay.MailboxCap = 0
	})
}
