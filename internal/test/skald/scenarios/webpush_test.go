package scenarios

import (
	"bytes"
	"context"
	"crypto/ecdh"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"blindpost/internal/test/bubble"
	"blindpost/internal/test/skald/rawpeer"
	"blindpost/internal/test/util/shortform"
	dialect "blindpost/shared/dialect/skald"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/push"
	"blindpost/shared/push/webpush"
	"blindpost/shared/relay"
	"blindpost/shared/settings"
	"blindpost/shared/standalone"
	"blindpost/shared/table"
)

// withWebPush turns Web Push on, with a push service that cannot be reached.
func withWebPush(c *standalone.Config) {
	c.WebPush = &webpush.Options{
		Hosts:  []string{"push.example"},
		Dial:   func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("no network") },
		Lookup: func(context.Context, string) ([]netip.Addr, error) { return nil, errors.New("no network") },
	}
}

// recordedWeb is the relay's Web Push with a recorder in place of the push service.
type recordedWeb struct {
	push.WebSender
	to *bubble.Provider
}

func (r recordedWeb) Send(ctx context.Context, n push.Notification) error { return r.to.Send(ctx, n) }

func recordingWeb(to *bubble.Provider) func(*standalone.Config) {
	return func(c *standalone.Config) {
		withWebPush(c)
		c.WrapCore = func(o *relay.Options) { o.WebPush = recordedWeb{o.WebPush, to} }
	}
}

// subscribe gives a phone a subscription at a host. The bubble searches log, metrics and the operator's
// answers for its parts.
func (m *member) subscribe(host string) {
	key, err := ecdh.P256().GenerateKey(rand.Reader)
	m.h.w.must(err)
	parts := []any{host}
	for _, secret := range [][]byte{rawpeer.Random(24), key.PublicKey().Bytes(), rawpeer.Random(16)} {
		text := base64.RawURLEncoding.EncodeToString(secret)
		m.h.w.Secrets.Add("a token", []byte(text))
		parts = append(parts, text)
	}
	m.Token = fmt.Sprintf(`{"endpoint":"https://%s/%s","keys":{"p256dh":%q,"auth":%q}}`, parts...)
	m.Platform = skaldpb.Platform_PLATFORM_ANDROID
}

func (m *member) connectBrowser() (*ackingPeer, *skaldpb.AuthOk) {
	p := m.dial()
	auth := m.AsClient(m.h.ns)
	auth.Acks = true
	auth.WebPush = true
	p.Login(m, auth)
	return &ackingPeer{peer: p}, p.want("AuthOk").GetAuthOk()
}

func pushTest() *skaldpb.Entry {
	return &skaldpb.Entry{Frame: &skaldpb.RelayFrame{PushTest: &skaldpb.PushTest{}}}
}

func TestABrowserIsWokenByWebPushOnly(t *testing.T) {
	web := &bubble.Provider{}
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		phone := h.phones[0]
		small := w.message(2800)
		phone.subscribe("push.example")
		p, ok := phone.connectBrowser()
		if len(ok.GetWebPushKey()) != 65 || ok.GetWebPushError() != "" {
			t.Fatalf("AuthOk has %v, want a Web Push key of 65 bytes and no error", ok)
		}
		p.close()
		agent.post(phone, small)
		agent.post(phone, w.message(2900))
		got := web.Take()
		if len(got) != 2 || got[0].Kind == got[1].Kind || got[0].Token != phone.Token {
			t.Fatalf("the pushes are %v, want one with content and one wake for the subscription", got)
		}
		for _, n := range got {
			has := bytes.Contains(n.Payload, []byte(`"c":"`+base64.StdEncoding.EncodeToString(small.Ciphertext)+`","title":"Skald"`))
			if has != (n.Kind == push.Content) || len(n.Payload) > push.MaxWebPayload {
				t.Errorf("the %v has %d bytes, with the message: %v; want the message only in a content push, within MaxWebPayload", n, len(n.Payload), has)
			}
		}
		w.wantPushCount(0)

		w.Restart()
		if _, again := phone.connectBrowser(); !bytes.Equal(again.GetWebPushKey(), ok.GetWebPushKey()) {
			t.Error("the key has changed with a restart")
		}
	}, recordingWeb(web))
}

func TestASubscriptionThatIsNotUsedIsExplained(t *testing.T) {
	for want, change := range map[string]func(*standalone.Config){"web-push-hosts": withWebPush, "no Web Push": func(*standalone.Config) {}} {
		t.Run(want, func(t *testing.T) {
			inBubble(t, func(t *testing.T, w *world) {
				h, agent := w.namespaceWith(0)
				phone := h.phone()
				phone.subscribe("elsewhere.example")
				h.pair(agent, phone)
				p, ok := phone.connectBrowser()
				if !strings.Contains(ok.GetWebPushError(), want) {
					t.Errorf("AuthOk has %v, want a Web Push error with %q", ok, want)
				}
				p.exchange(p.wrap(pushTest()), "push_failed")
				p.close()
				agent.post(phone, w.message(50))
				w.wantPushCount(0)
			}, change)
		})
	}
}

func TestATestPushSaysWhatThePushServiceSaid(t *testing.T) {
	web := &bubble.Provider{}
	inBubble(t, func(t *testing.T, w *world) {
		h, _ := w.namespaceWith(1)
		h.phones[0].subscribe("push.example")
		p, _ := h.phones[0].connectBrowser()
		r := p.exchange(p.wrap(pushTest()), "ok")
		if got := web.Take(); r[0].GetAnswer().GetPushTest() == nil || len(got) != 1 || !bytes.Contains(got[0].Payload, []byte(`"test":true`)) {
			t.Fatalf("the result of PushTest is %v after the pushes %v, want success after one test push", r[0], got)
		}
		for range 5 {
			web.FailNext(&push.Failure{Cause: push.Unavailable, Provider: "Web Push", Reason: "status 503"})
			if r := p.exchange(p.wrap(pushTest()), "push_failed"); !strings.Contains(r[0].GetAnswer().GetError().GetMessage(), "503") {
				t.Errorf("the result of PushTest is %v, want an error that names status 503", r[0])
			}
		}
		p.exchange(p.wrap(pushTest()), "rate_limited")
	}, recordingWeb(web))
}

// The real sender fails and is retried, and the bubble finds no secret in what that leaves behind.
func TestWebPushLeaksNeitherSubscriptionNorKey(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.Loud = true
		h, agent := w.namespaceWith(1)
		h.phones[0].subscribe("push.example")
		p, _ := h.phones[0].connectBrowser()
		p.exchange(p.wrap(pushTest()), "push_failed")
		p.close()
		agent.post(h.phones[0], w.message(50))
		w.Sleep(time.Minute)
		key, err := w.Node.Database().Get(t.Context(), vapidItem)
		w.must(err)
		w.Secrets.Add("a token", key.Attrs["d"].Raw())
		if !strings.Contains(w.Log.String(), "Web Push") {
			t.Error("the log does not say that Web Push fails")
		}
	}, withWebPush)
}

// An expendable message may be evicted from a full mailbox by a newer one, so all 501 are accepted and pushed.
// The mailbox of 200 keeps the one ordinary message and the newest 199.
func TestExpendableMessagesAlwaysRing(t *testing.T) {
	shortform.Skip(t)
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.ackingNamespace(1)
		phone := h.phones[0]
		ms := w.messages(502, 20)
		agent.exchange(agent.wrap(stored(phone, ms[0], 1, 0)), "ok")
		for i, m := range ms[1:] {
			e := stored(phone, m, uint64(i+2), 0)
			e.Expendable = true
			agent.exchange(agent.wrap(e), "ok")
		}
		w.wantPushCount(502)
		agent.exchange(agent.wrap(stored(phone, w.message(20), 600, 0)), "queue_full")
		p := phone.connect()
		p.WantMessages(h.agent, append(ms[:1], ms[502-199:]...)...)
		p.wantNothing()
	}, func(c *standalone.Config) { c.Limits.Relay.MessagesPerMinute = 0 })
}

func TestHowLongAnUnusedPairingLives(t *testing.T) {
	explicit := settings.Defaults()
	if err := explicit.Set("", settings.Line, "namespace-ttl", "7d"); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		acks   bool
		limits dialect.Limits
		days   time.Duration
	}{
		"our agent":                 {true, dialect.DefaultLimits(), 90},
		"a published agent":         {false, dialect.DefaultLimits(), 7},
		"an explicit namespace-ttl": {true, dialect.LimitsFrom(explicit), 90},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, w *world) {
				h, agent := w.namespaceWith(1)
				agent.close()
				if c.acks {
					h.agent.connectAcking().close()
				}
				exists := func() bool {
					ok, err := w.Node.Skald.IsMember(t.Context(), dialect.Group(h.ns), fmt.Sprintf("%x", h.phones[0].Pub))
					w.must(err)
					return ok
				}
				// A sweep in each minute of 90 days takes seconds. The last one would delete all that an earlier one does.
				w.sleepUntil(time.Now().Add(c.days*bubble.Day-time.Hour), false)
				w.must(w.Node.Sweep(t.Context()))
				if !exists() {
					t.Fatal("the pairing has expired an hour before its TTL")
				}
				w.sleepUntil(time.Now().Add(2*time.Hour), false)
				if exists() {
					t.Error("the pairing still exists an hour after its TTL")
				}
			}, func(cfg *standalone.Config) { cfg.Limits.Skald = c.limits })
		})
	}
}

var vapidItem = table.Key{Partition: "vapid", Sort: "k"}
