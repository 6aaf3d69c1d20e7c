package conformance

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"testing"
	"time"

	"blindpost/internal/test/skald/rawpeer"
)

var section2 = []scenario{
	{Name: "Section2_PlainWebSocketIsRefused", Run: section2Plain},
	{Name: "Section2_OneEndpoint", Run: section2OnePath},
	{Name: "Section2_QueryMeansNothing", Run: section2Query},
}

// The relay MUST reject plain WS.
func section2Plain(t *testing.T, r *relay) {
	conn, err := net.Dial("tcp", r.address())
	if err != nil {
		return // nobody listens for plain connections: that is a refusal too
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(waitTimeout))
	fmt.Fprintf(conn, "GET /v1/ws HTTP/1.1\r\nHost: %s\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"+
		"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n", r.address())
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return // hung up
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusSwitchingProtocols || resp.StatusCode/100 == 2 {
		t.Fatalf("plain WebSocket is answered with %s, want a refusal", resp.Status)
	}
}

// /v1/ws is the single endpoint.
func section2OnePath(t *testing.T, r *relay) {
	u, err := url.Parse(r.URL)
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{"/", "/v1", "/v1/ws/more", "/v2/ws"} {
		target := r.Target
		target.URL = u.ResolveReference(&url.URL{Path: path}).String()
		target.Log = nil // the shared relay's log is searched already
		if _, _, err := newRelay(t, target).tryDial(t, "stranger", dialOptions{}); err == nil {
			t.Errorf("dialing %s succeeded, want a refusal", path)
		}
	}
}

// The relay ignores the query string, even a namespace_id in it.
func section2Query(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent(dialOptions{query: "namespace_id=" + fmt.Sprintf("%x", rawpeer.Random(32)) + "&role=client"})
	agent.wantPresence(h.agent)
}
