package chaos

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/gobwas/ws"
)

// These floods resemble the start of a legitimate connection, or stay within the protocol.

// helloOnly sends a whole ClientHello, has the relay answer it, and says nothing more.
func helloOnly(ctx context.Context, s *floodClient) error {
	return s.helloBy(ctx, func(nc net.Conn, hello []byte) error {
		_, err := nc.Write(hello)
		return err
	})
}

// helloBytes sends a good ClientHello, each byte in a segment of its own.
func helloBytes(ctx context.Context, s *floodClient) error {
	return s.helloBy(ctx, func(nc net.Conn, hello []byte) error { return drip(ctx, nc, hello, 2*time.Millisecond) })
}

func (s *floodClient) helloBy(ctx context.Context, send func(nc net.Conn, hello []byte) error) error {
	nc, err := s.tcp(ctx)
	if err != nil {
		return err
	}
	defer nc.Close()
	hello := &recorder{}
	_ = tls.Client(hello, s.scenario.relay.TLS).HandshakeContext(ctx) // fails after it has written the ClientHello
	if err := send(nc, hello.Bytes()); err != nil {
		return err
	}
	return readUntilClosed(nc, 20*time.Second)
}

// recorder keeps what is written, and ends reading.
type recorder struct {
	net.Conn
	bytes.Buffer
}

func (r *recorder) Read([]byte) (int, error)    { return 0, io.EOF }
func (r *recorder) Write(p []byte) (int, error) { return r.Buffer.Write(p) }
func (r *recorder) Close() error                { return nil }

// oldRequests pipelines HTTP/1.0 keep-alive requests, and never reads the responses.
func oldRequests(ctx context.Context, s *floodClient) error {
	c, err := s.tls(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	many := strings.Repeat("GET /healthz HTTP/1.0\r\nConnection: keep-alive\r\n\r\n", 50)
	for sleep(ctx, 100*time.Millisecond) {
		if _, err := io.WriteString(c, many); err != nil {
			return err
		}
	}
	return nil
}

// wideUpgrades requests upgrades with as many headers as the relay allows.
func wideUpgrades(ctx context.Context, s *floodClient) error {
	w, err := s.upgrade(ctx, "/v1/ws", strings.Split(strings.Repeat("X: "+strings.Repeat("y", 60)+"\n", 240), "\n")[:240]...)
	if err != nil {
		return err
	}
	return w.nc.Close()
}

// The next three floods authenticate as a new agent. They send pings of the maximum size, messages
// in one-byte fragments, and frames that claim to be compressed.
func largePings(ctx context.Context, s *floodClient) error {
	return s.repeat(ctx, time.Millisecond, 1, func(int) ws.Frame { return ws.NewPingFrame(make([]byte, 125)) })
}

func tinyFragments(ctx context.Context, s *floodClient) error {
	return s.repeat(ctx, 50*time.Millisecond, 1000, func(n int) ws.Frame { return fragment(n, []byte{8}) })
}

func compressed(ctx context.Context, s *floodClient) error {
	return s.repeat(ctx, time.Millisecond, 1, func(int) ws.Frame {
		f := ws.NewBinaryFrame(make([]byte, 1000))
		f.Header.Rsv = ws.Rsv(true, false, false)
		return f
	})
}

// slowChains sends a claim with an invalid certificate chain, byte by byte.
func slowChains(ctx context.Context, s *floodClient) error {
	c, err := s.tls(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	body := fmt.Sprintf(`{"device_token":%q,"attestation":{"type":"android","certificate_chain":[%s"AAAA"]}}`,
		strings.Repeat("A", 43), strings.Repeat(`"AAAA",`, 50))
	_, err = fmt.Fprintf(c, "POST %s/claim HTTP/1.1\r\nHost: relay\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n", s.knockDevice().Path(), len(body))
	if err != nil {
		return err
	}
	if err := drip(ctx, c, []byte(body), 20*time.Millisecond); err != nil {
		return err
	}
	return readUntilClosed(c, 5*time.Second)
}
