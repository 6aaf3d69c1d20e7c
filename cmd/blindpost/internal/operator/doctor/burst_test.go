//go:build !noaws

package doctor

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/coder/websocket"
	"google.golang.org/protobuf/proto"

	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/standalone"
)

// fault is what a faultyFront does to one message of a burst.
type fault int

const (
	delay  fault = iota + 1 // until the next one that passes
	drop                    // silently
	refuse                  // with API Gateway's error message
	repeat
)

// faultyFront is a WebSocket proxy before a relay. Like API Gateway, it has no health page.
type faultyFront struct {
	relay  string
	text   bool          // it carries frames as base64 text
	faults map[int]fault // by the position in the burst, from 0
	large  fault         // for the large frame
}

// start starts a relay and this front, and returns the front's address and the file of its authority.
func (f faultyFront) start(t *testing.T, messagesPerMinute int64) (address, ca string) {
	t.Helper()
	a := newTestAuthority(t)
	f.relay = startDoctorRelay(t, func(c *standalone.Config) {
		c.Transport.TLS = a.good()
		c.Limits.Relay.MessagesPerMinute = messagesPerMinute
	}).addr
	server := httptest.NewUnstartedServer(f)
	server.TLS = a.good()
	server.StartTLS()
	t.Cleanup(server.Close)
	return "wss://" + server.Listener.Addr().String(), a.file
}

func (f faultyFront) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/healthz" {
		w.WriteHeader(http.StatusForbidden)
		return
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	defer transport.CloseIdleConnections()
	relay, _, err := websocket.Dial(ctx, "wss://"+f.relay+r.URL.Path, &websocket.DialOptions{HTTPClient: &http.Client{Transport: transport}})
	if err != nil {
		w.WriteHeader(http.StatusBadGateway)
		return
	}
	defer relay.CloseNow()
	client, err := websocket.Accept(w, r, nil)
	if err != nil {
		return
	}
	defer client.CloseNow()
	client.SetReadLimit(128 << 10)
	go func() {
		defer cancel()
		f.toRelay(ctx, client, relay)
	}()
	for {
		kind, frame, err := relay.Read(ctx)
		if err != nil {
			client.Close(websocket.StatusNormalClosure, "")
			return
		}
		if f.text {
			kind = websocket.MessageText
			frame = base64.StdEncoding.AppendEncode(nil, frame)
		}
		client.Write(ctx, kind, frame)
	}
}

func (f faultyFront) toRelay(ctx context.Context, client, relay *websocket.Conn) {
	var delayed [][]byte
	for {
		_, frame, err := client.Read(ctx)
		if err == nil && f.text {
			frame, err = base64.StdEncoding.AppendDecode(nil, frame)
		}
		if err != nil {
			return
		}
		switch f.faultOf(frame) {
		case delay:
			delayed = append(delayed, frame)
			continue
		case drop:
			continue
		case refuse:
			client.Write(ctx, websocket.MessageText, []byte(`{"message":"Too Many Requests","connectionId":"c","requestId":"r"}`))
			continue
		case repeat:
			delayed = append(delayed, frame)
		}
		for _, b := range append([][]byte{frame}, delayed...) {
			relay.Write(ctx, websocket.MessageBinary, b)
		}
		delayed = nil
	}
}

// faultOf knows a message of the burst by its nonce, which is zero.
func (f faultyFront) faultOf(frame []byte) fault {
	var decoded skaldpb.RelayFrame
	if proto.Unmarshal(frame, &decoded) != nil || string(decoded.GetMessage().GetNonce()) != string(make([]byte, 12)) {
		return 0
	}
	if len(decoded.GetMessage().GetCiphertext()) == largeFrame {
		return f.large
	}
	return f.faults[int(decoded.GetMessage().GetCiphertext()[0])]
}

func TestBurst(t *testing.T) {
	all := map[int]fault{}
	for i := range burstSize {
		all[i] = refuse
	}
	for _, tt := range []struct {
		name           string
		front          faultyFront
		perMinute      int64
		status         checkStatus
		detail, advice string
	}{
		{"no fault", faultyFront{text: true}, 60, checkOK, "50 of 50 unacknowledged messages arrived, once each and in order", ""},
		{"rate limit", faultyFront{text: true}, 45, checkOK, "45 of 50 unacknowledged messages arrived (the relay's rate limit refused 5), once each and in order", ""},
		{
			"swaps", faultyFront{text: true, faults: map[int]fault{0: delay, 10: delay, 11: delay, 48: delay}}, 60,
			checkWarning, "50 of 50 unacknowledged messages arrived: 4 out of order", "Blindpost's own clients are safe",
		},
		{
			"each fault", faultyFront{text: true, faults: map[int]fault{3: delay, 7: repeat, 20: refuse, 30: drop, 49: drop}}, 60,
			checkWarning, "47 of 50 unacknowledged messages arrived: 1 out of order, 2 lost silently, 1 refused by the front, 1 repeated", "blindpost:throttle-rate",
		},
		{"nothing passes", faultyFront{text: true, faults: all}, 60, checkFailed, "0 of 50 unacknowledged messages arrived: 50 refused by the front", "blindpost:throttle-rate"},
		{"a binary front swaps", faultyFront{faults: map[int]fault{5: delay}}, 60, checkFailed, "50 of 50 unacknowledged messages arrived: 1 out of order", "keeps the order"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			address, ca := tt.front.start(t, tt.perMinute)
			d := consultAWS(t, &deployed{addresses: []string{address}}, nil, "--ca", ca)
			got := d.Checks[len(d.Checks)-1]
			if got.Name != "burst" || got.Status != tt.status || got.Detail != tt.detail || !strings.Contains(got.Advice, tt.advice) {
				t.Errorf("got %+v\nwant %s: %s, with the advice %q\n%s", got, tt.status, tt.detail, tt.advice, d.out)
			}
			if d.OK != (tt.status != checkFailed) {
				t.Errorf("ok is %v, want the opposite:\n%s", d.OK, d.out)
			}
		})
	}
}

func TestLargeFrameIsRefused(t *testing.T) {
	address, ca := faultyFront{text: true, large: refuse}.start(t, 60)
	d := consultAWS(t, &deployed{addresses: []string{address}}, nil, "--ca", ca)
	if d.outcomes(checkFailed) != "large frame" || !strings.Contains(d.out, "$default") {
		t.Errorf("want only the large frame to fail, with advice about $default, got:\n%s", d.out)
	}
}

// Only the binary front has a health page, and a missing one does not keep the doctor from sending frames.
func TestHealthPageOfADeployment(t *testing.T) {
	address, ca := faultyFront{}.start(t, 60)
	d := consultAWS(t, &deployed{addresses: []string{address}}, nil, "--ca", ca)
	if !d.OK || d.outcomes(checkSkipped) != "sweeper, brake, HTTP" {
		t.Errorf("for API Gateway behind a domain, want success with sweeper, brake and HTTP skipped, got:\n%s", d.out)
	}
	front, _ := faultyFront{}.start(t, 60)
	d = consultAWS(t, &deployed{addresses: []string{address, front}, binary: front}, nil, "--insecure")
	if d.OK || d.outcomes(checkFailed) != "HTTP" || !strings.HasSuffix(d.outcomes(checkOK), "revocation, reachability, burst") {
		t.Errorf("for the binary front, want only HTTP to fail, got:\n%s", d.out)
	}
}

func TestVerdictNamesAWarning(t *testing.T) {
	if got := (report{}).verdict([]check{{Status: checkOK}, {Status: checkWarning}}, true); !strings.Contains(got, "see the warning") {
		t.Errorf("verdict = %q, want it to mention the warning", got)
	}
}
