package server

import (
	"bytes"
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gobwas/ws"

	"blindpost/internal/test/contract/gatewaytest"
	"blindpost/shared/gateway"
)

// postToSlowLink connects a peer that has not read anything yet, and posts data to it.
func postToSlowLink(t *testing.T, isSlowLink, isSecure bool, data []byte) (*rawPeer, *gatewaytest.Recorder, gateway.Conn) {
	t.Helper()
	rec := gatewaytest.NewRecorder()
	rec.OnConnect = func(context.Context, gateway.ConnectEvent) (gateway.ConnectResult, error) {
		return gateway.ConnectResult{SlowLink: isSlowLink, PingEvery: time.Hour, IdleAfter: time.Hour}, nil
	}
	s, dial := bubble(t, rec, func(o *Options) {
		if isSecure {
			o.TLS, _ = testCert()
		}
	})
	p := dial()
	id := rec.WaitConnects(t, 1)[0]
	if _, err := s.Post(t.Context(), id, gateway.Message{Data: data}); err != nil {
		t.Fatal(err)
	}
	return p, rec, id
}

func TestSlowLinkTakesABacklog(t *testing.T) {
	for _, c := range []struct {
		name  string
		step  int64
		pause time.Duration
	}{
		{"steadily", 1800, time.Second},
		{"in the steps of Linux", 49_000, 29 * time.Second},
		{"in the steps of a reverse proxy", 95_000, 65 * time.Second},
	} {
		for _, transport := range []string{"plain", "TLS"} {
			t.Run(c.name+", "+transport, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					data := bytes.Repeat([]byte("0123456"), 70_000)
					p, _, _ := postToSlowLink(t, true, transport == "TLS", data)
					want := appendFrame(nil, ws.OpBinary, data)
					var got bytes.Buffer
					// The kernel's buffers take the first bytes at once.
					for step := int64(socketBuffer); got.Len() < len(want); step = c.step {
						if _, err := io.CopyN(&got, p.br, min(step, int64(len(want)-got.Len()))); err != nil {
							t.Fatalf("cut after %d of %d bytes: %v", got.Len(), len(want), err)
						}
						time.Sleep(c.pause)
					}
					if !bytes.Equal(got.Bytes(), want) {
						t.Error("the bytes differ from those that were posted")
					}
				})
			})
		}
	}
}

func TestStalledReaderOfASlowLink(t *testing.T) {
	for _, c := range []struct {
		name       string
		isSlowLink bool
		size, read int64
		want       time.Duration
	}{
		{"with nothing large in flight", true, 1000, 0, 10 * time.Second},
		{"behind a full socket", true, 1 << 20, kernelShare + 1000, 100 * time.Second},
		{"of another protocol", false, 1 << 20, kernelShare + 1000, 10 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, rec, id := postToSlowLink(t, c.isSlowLink, false, make([]byte, c.size))
				if _, err := io.CopyN(io.Discard, p.br, c.read); err != nil {
					t.Fatal(err)
				}
				began := time.Now()
				time.Sleep(c.want)
				e := rec.WaitDisconnect(t, id)
				if took := e.At.Sub(began); took != c.want || e.Code != gateway.CloseSlowReader {
					t.Errorf("Disconnect has code %d after %v, want CloseSlowReader after %v", e.Code, took, c.want)
				}
			})
		})
	}
}
