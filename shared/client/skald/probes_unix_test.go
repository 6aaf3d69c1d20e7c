//go:build unix

package skald

import (
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coder/websocket"
)

func TestTCPProbesAreOffOnlyWherePingsReplaceThem(t *testing.T) {
	relay := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if ws, err := websocket.Accept(w, r, nil); err == nil {
			_ = ws.CloseNow()
		}
	}))
	defer relay.Close()
	for _, c := range []struct {
		name    string
		options DialOptions
		want    bool
	}{
		{"the default KeepAlive", Config{}.withDefaults().dialOptions(), false},
		{"a shorter KeepAlive", Config{KeepAlive: time.Second}.dialOptions(), false},
		{"a longer KeepAlive", Config{KeepAlive: 46 * time.Second}.dialOptions(), true},
		{"a Conn, which sends no pings", DialOptions{}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			w, err := dialWire(t.Context(), "ws"+strings.TrimPrefix(relay.URL, "http"), c.options)
			if err != nil {
				t.Fatal(err)
			}
			defer w.abort()
			if got := sendsProbes(t, w.transport); got != c.want {
				t.Errorf("SO_KEEPALIVE = %v, want %v", got, c.want)
			}
		})
	}
}

func sendsProbes(t *testing.T, c net.Conn) bool {
	t.Helper()
	raw, err := c.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var value int
	var readErr error
	err = raw.Control(func(fd uintptr) {
		value, readErr = syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_KEEPALIVE)
	})
	if err != nil || readErr != nil {
		t.Fatalf("failed to read SO_KEEPALIVE: %v, %v", err, readErr)
	}
	return value != 0
}
