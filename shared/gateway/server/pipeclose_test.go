package server

import (
	"bufio"
	"context"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gobwas/ws"

	"blindpost/internal/wire/pipereceipt"
	"blindpost/shared/gateway"
)

// A pipe joins two connections. When the writer closes, the server keeps the reader open ("lingers")
// so that it can read the remaining data. A receipt, such as "received 1", tells the writer how many
// messages arrived. Published apps do not ask for receipts. "\x03\xe8" is the close code 1000.

// withUnconfirmedTail runs a test with a pipe from a to b, in which b has read one message but not
// confirmed it. If receipts is set, only a has asked for receipts.
func withUnconfirmedTail(t *testing.T, receipts bool, test func(t *testing.T, s *Server, a, b *rawPeer)) {
	synctest.Test(t, func(t *testing.T) {
		h := &pipeHandler{}
		s, l := bubbleListener(t, h)
		h.s = s
		request := upgradeRequest
		if receipts {
			request = strings.Replace(request, "Host:", pipereceipt.Header+": 1\r\nHost:", 1)
		}
		a := &rawPeer{Conn: l.dial(), t: t}
		t.Cleanup(func() { _ = a.Close() })
		a.br = bufio.NewReader(a.Conn)
		a.send([]byte(request))
		if res, err := http.ReadResponse(a.br, nil); err != nil || (res.Header.Get(pipereceipt.Header) == "1") != receipts {
			t.Fatalf("the upgrade was answered with %v, %v, want the receipt header only if requested", res, err)
		}
		a.want(ws.OpBinary, "who")
		a.send(binaryMsg("g 1 a b"))
		b := upgraded(t, l.dial())
		b.want(ws.OpBinary, "who")
		b.send(binaryMsg("g 1 b a"))
		a.sendAside(binaryMsg("tail"))
		b.want(ws.OpBinary, "tail")
		test(t, s, a, b)
	})
}

// Without receipts, as between two published apps, no extra frames are sent. The reader has until
// the idle timeout to catch up.
func TestPipeLingersForASlowReader(t *testing.T) {
	withUnconfirmedTail(t, false, func(t *testing.T, _ *Server, a, b *rawPeer) {
		a.send(clientClose(gateway.CloseNormal, ""))
		a.want(ws.OpClose, "\x03\xe8")
		start := time.Now()
		b.want(ws.OpClose, "\x03\xe8the other side has left")
		b.wantEOF()
		if d := time.Since(start); d != 2*time.Minute {
			t.Errorf("the reader was cut off after %v, want 2m", d)
		}
	})
}

func TestPipeLingerEndsWithARevocation(t *testing.T) {
	withUnconfirmedTail(t, false, func(t *testing.T, s *Server, a, b *rawPeer) {
		a.goAway(gateway.CloseNormal)
		b.wantClose(gateway.CloseNormal)
		start := time.Now()
		_ = s.Close(context.Background(), "c2", gateway.ClosePolicy, "revoked")
		b.wantEOF()
		if d := time.Since(start); d != 5*time.Second {
			t.Errorf("the reader was cut off after %v, want 5s", d)
		}
	})
}

// A published app confirms with the pong that every WebSocket library sends.
func TestPipeReceiptOfAPublishedApp(t *testing.T) {
	for name, c := range map[string]struct {
		reply []byte
		want  string
	}{
		"pong":                 {clientPong([]byte("received 1")), "received 1"},
		"pong beyond the data": {clientPong([]byte("received 9")), "received 1"},
		"an older pong":        {clientPong(nil), "received 0"},
		"close without a pong": {clientClose(gateway.CloseNormal, ""), "received 0"},
	} {
		t.Run(name, func(t *testing.T) {
			withUnconfirmedTail(t, true, func(t *testing.T, _ *Server, a, b *rawPeer) {
				a.send(clientClose(gateway.CloseNormal, "received 0"))
				b.want(ws.OpPing, "received 1")
				b.want(ws.OpClose, "\x03\xe8the other side has left")
				a.want(ws.OpPing, "") // the reply to a's close is delayed
				b.send(c.reply)
				if got := a.wantClose(gateway.CloseNormal); got != c.want {
					t.Errorf("the writer received %q, want %q", got, c.want)
				}
			})
		})
	}
}

// A writer may have closed its socket with data still unsent, which a ping would reset.
func TestPipeDoesNotPingAWriterThatIsHeldUp(t *testing.T) {
	withUnconfirmedTail(t, false, func(t *testing.T, _ *Server, a, b *rawPeer) {
		a.sendAside(binaryMsg("held up"))
		start := time.Now()
		time.AfterFunc(100*time.Second, func() { b.message() })
		a.want(ws.OpPing, "")
		if d := time.Since(start); d < 100*time.Second {
			t.Errorf("pinged after %v, want at least 100s", d)
		}
	})
}

// What a writer has sent before its transport ended is still worth reading.
func TestPipeLingersAfterAWriterThatBreaks(t *testing.T) {
	withUnconfirmedTail(t, false, func(t *testing.T, _ *Server, a, b *rawPeer) {
		_ = a.Close()
		start := time.Now()
		b.wantClose(gateway.CloseGoingAway)
		b.wantEOF()
		if d := time.Since(start); d != 2*time.Minute {
			t.Errorf("the reader was cut off after %v, want 2m", d)
		}
	})
}
