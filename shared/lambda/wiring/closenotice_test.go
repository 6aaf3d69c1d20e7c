package wiring_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/test/emulator/inprocess"
	"blindpost/shared/client/agentknock"
	"blindpost/shared/client/skald"
	"blindpost/shared/gateway"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// API Gateway turns every close code into 1000, so the relay first sends the real one in a "close notice" to peers that
// ask for it. An agent must stop with ErrReplaced when a newer connection takes its identity. If an older connection
// merely authenticates late, the agent must reconnect.
func TestReplacedAgentIsTold(t *testing.T) {
	for _, tt := range []struct {
		name string
		// otherIsOlder makes the other connection one that the agent could have abandoned, and whose Auth is late.
		otherIsOlder bool
		want         error
	}{
		{"by a newer connection", false, skald.ErrReplaced},
		{"but not by a late Auth", true, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := openInBubble(t, inprocess.Options{})
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				options := skald.DialOptions{HTTPClient: h.Client()}
				dial := func() *skald.Conn {
					time.Sleep(time.Second)
					c, err := skald.Dial(ctx, h.URL(), options)
					must(t, err)
					t.Cleanup(c.Abort)
					time.Sleep(time.Second)
					return c
				}
				other := dial()
				agent, err := skald.NewAgent(skald.AgentConfig{URL: h.URL(), Store: &skald.MemoryStore{}, Dial: options})
				must(t, err)
				ended := make(chan error, 1)
				go func() { ended <- agent.Run(ctx) }()
				must(t, agent.WaitConnected(ctx))
				if !tt.otherIsOlder {
					other = dial()
				}
				_, err = other.Authenticate(ctx, skald.AgentAuth(agent.Identity()))
				must(t, err)

				if err := <-ended; !errors.Is(err, tt.want) {
					t.Errorf("Run = %v, want %v", err, tt.want)
				}
				if !tt.otherIsOlder {
					return
				}
				// The agent has reconnected, and so replaced a peer that has not asked for the notice.
				if closed, ok := errors.AsType[*skald.CloseError](other.Err()); !ok || closed.Code != gateway.CloseNormal {
					t.Errorf("a plain peer ends with %v, want only API Gateway's code 1000", other.Err())
				}
			})
		})
	}
}

func TestAgentknockPeerLearnsItsCloseCode(t *testing.T) {
	h := openOrdered(t, false)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	endpoints := httptest.NewTLSServer(h.EndpointsAPI(edgeSecret))
	defer endpoints.Close()
	relay := &agentknock.Relay{URL: h.URL(), HTTP: endpoints.URL, TLS: h.Client().Transport.(*http.Transport).TLSClientConfig}
	for asks, want := range map[bool]gateway.CloseCode{true: gateway.ClosePolicy, false: gateway.CloseNormal} {
		device := agentknock.NewDevice(relay, time.Now())
		must(t, device.Claim(ctx))
		c, err := device.Dial(ctx, agentknock.Options{CloseNotice: asks})
		must(t, err)
		must(t, c.SendText(ctx, []byte("{no frame")))
		for err == nil {
			_, err = c.Next(ctx)
		}
		c.Drop()
		if agentknock.CodeOf(err) != int(want) {
			t.Errorf("with CloseNotice %t, Next = %v after an invalid frame, want the code %d", asks, err, want)
		}
	}
}
