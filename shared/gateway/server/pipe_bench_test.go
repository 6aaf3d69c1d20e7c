package server

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/gobwas/ws"
)

// BenchmarkPipe measures one-way throughput through a pipe (two connections that the server joins),
// with TLS on both sides and everything in this process. One op is a message of 64 KiB.
func BenchmarkPipe(b *testing.B) {
	serverTLS, clientTLS := testCert()
	h := &pipeHandler{}
	s := newServer(b, h, func(o *Options) { o.TLS = serverTLS })
	h.s = s
	addr := serve(b, s)
	side := func(words string) *rawPeer {
		p := upgraded(b, dialTLS(b, addr, clientTLS))
		p.want(ws.OpBinary, "who")
		p.send(binaryMsg(words))
		return p
	}
	from, to := side("g id a b"), side("g id b a")
	flow(b, from, to, masked(0x82, make([]byte, 64<<10)))
}

// BenchmarkBareProxy is what BenchmarkPipe is measured against: TLS on both sides, and a copy.
func BenchmarkBareProxy(b *testing.B) {
	serverTLS, clientTLS := testCert()
	l, err := tls.Listen("tcp", "127.0.0.1:0", serverTLS)
	if err != nil {
		b.Fatal(err)
	}
	copied := make(chan struct{})
	go func() {
		defer close(copied)
		from, err := l.Accept()
		if err != nil {
			return
		}
		to, err := l.Accept()
		if err != nil {
			return
		}
		_ = errors.Join(from.(*tls.Conn).Handshake(), to.(*tls.Conn).Handshake())
		_, _ = io.Copy(to, from)
		_ = errors.Join(from.Close(), to.Close())
	}()
	var ends [2]net.Conn
	for i := range ends {
		nc, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			b.Fatal(err)
		}
		ends[i] = tls.Client(nc, clientTLS)
	}
	b.Cleanup(func() {
		_ = l.Close()
		<-copied
	})
	flow(b, ends[0], ends[1], make([]byte, 64<<10))
}

// flow sends b.N pieces from one end and reads until as much has come to the other.
func flow(b *testing.B, from, to net.Conn, piece []byte) {
	for _, nc := range []net.Conn{from, to} {
		if err := nc.SetDeadline(time.Time{}); err != nil {
			b.Fatal(err)
		}
	}
	b.SetBytes(64 << 10)
	b.ReportAllocs()
	b.ResetTimer()
	go func() {
		for range b.N {
			if _, err := from.Write(piece); err != nil {
				b.Error(err)
				return
			}
		}
	}()
	buf := make([]byte, 64<<10)
	for got := 0; got < b.N*64<<10; {
		n, err := to.Read(buf)
		if err != nil {
			b.Fatal(err)
		}
		got += n
	}
	b.StopTimer()
	_ = errors.Join(from.Close(), to.Close())
}
