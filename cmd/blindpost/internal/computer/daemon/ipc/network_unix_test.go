//go:build unix

package ipc

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"syscall"
	"testing"
)

func TestTransportSendsNoTCPProbes(t *testing.T) {
	relay := httptest.NewServer(http.NotFoundHandler())
	defer relay.Close()
	keepAlive := -1
	ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) {
		raw, err := info.Conn.(*net.TCPConn).SyscallConn()
		if err != nil {
			t.Error(err)
			return
		}
		// After a failure, keepAlive is -1.
		_ = raw.Control(func(fd uintptr) {
			keepAlive, _ = syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_KEEPALIVE)
		})
	}})
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, relay.URL, nil)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := Network{}.Transport(&tls.Config{}).RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if keepAlive != 0 {
		t.Errorf("SO_KEEPALIVE = %d, want 0", keepAlive)
	}
}
