package chaos

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/gobwas/ws"

	"blindpost/shared/client/aelos"
)

// floods lists all kinds of flood. "filler" and "pairings" store as much as they can. The others
// hold sockets or use the relay's processor.
var floods = []flood{
	{name: "keep-alive", addresses: 1, each: 200, pause: 2 * time.Second, once: keepAlive, needs: encrypted},
	{name: "bare", addresses: 1, each: 150, pause: 2 * time.Second, once: bare, needs: connected},
	{name: "slow-hello", addresses: 2, each: 20, pause: time.Second, once: slowHello, needs: connected},
	{name: "handshakes", addresses: 3, each: 4, pause: 100 * time.Millisecond, once: handshakes, needs: encrypted},
	{name: "slow-headers", addresses: 2, each: 20, pause: time.Second, once: slowHeaders, needs: encrypted},
	{name: "large-headers", addresses: 2, each: 2, pause: 300 * time.Millisecond, once: largeHeaders, needs: encrypted},
	{name: "half-open", addresses: 3, each: 15, pause: time.Second, once: halfOpen, needs: upgraded},
	{name: "wrong-keys", addresses: 4, each: 2, pause: 300 * time.Millisecond, once: wrongKeys, needs: rejected},
	{name: "pings", addresses: 2, each: 2, pause: time.Second, once: pings, needs: authenticated},
	{name: "fragments", addresses: 2, each: 3, pause: time.Second, once: fragments, needs: authenticated},
	{name: "lists", addresses: 2, each: 2, pause: time.Second, once: lists, needs: authenticated},
	{name: "filler", addresses: 12, each: 8, pause: 2 * time.Second, once: fill, needs: completed},
	{name: "deaf", addresses: 4, each: 4, pause: time.Second, once: stalledReader, needs: authenticated},
	{name: "claims", addresses: 6, each: 3, pause: 200 * time.Millisecond, once: claims, needs: completed},
	{name: "slow-claims", addresses: 2, each: 20, pause: time.Second, once: slowClaims, needs: encrypted},
	{name: "pairings", addresses: 4, each: 4, pause: 500 * time.Millisecond, once: pairings, needs: completed},
	{name: "posts", addresses: 2, each: 15, pause: time.Second, once: posts, needs: encrypted},
	{name: "pipes", addresses: 2, each: 20, pause: time.Second, once: pipes, needs: upgraded},
	{name: "viewers", addresses: 2, each: 8, pause: time.Second, once: viewers, needs: authenticated},
	{name: "hello-only", addresses: 3, each: 20, pause: 200 * time.Millisecond, once: helloOnly, needs: connected},
	{name: "hello-bytes", addresses: 2, each: 10, pause: 200 * time.Millisecond, once: helloBytes, needs: connected},
	{name: "many-keys", addresses: 40, each: 1, pause: time.Second, once: wrongKeys, needs: rejected},
	{name: "http-1.0", addresses: 2, each: 3, pause: time.Second, once: oldRequests, needs: encrypted},
	{name: "wide", addresses: 4, each: 2, pause: 500 * time.Millisecond, once: wideUpgrades, needs: upgraded},
	{name: "large-pings", addresses: 2, each: 2, pause: time.Second, once: largePings, needs: authenticated},
	{name: "one-byte", addresses: 2, each: 2, pause: time.Second, once: tinyFragments, needs: authenticated},
	{name: "compressed", addresses: 2, each: 2, pause: time.Second, once: compressed, needs: authenticated},
	{name: "slow-chains", addresses: 2, each: 5, pause: time.Second, once: slowChains, needs: encrypted},
	{name: "boats", addresses: 1, each: 2, pause: time.Second, once: boats, needs: authenticated},
}

// keepAlive holds an HTTP connection open with repeated health checks.
func keepAlive(ctx context.Context, s *floodClient) error {
	c, err := s.tls(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	for {
		if _, err := io.WriteString(c, "GET /healthz HTTP/1.1\r\nHost: relay\r\n\r\n"); err != nil {
			return err
		}
		buf := make([]byte, 1024)
		_ = c.SetReadDeadline(time.Now().Add(10 * time.Second))
		if _, err := c.Read(buf); err != nil {
			return err
		}
		if !sleep(ctx, 3*time.Second) {
			return nil
		}
	}
}

// bare is a connection that says nothing.
func bare(ctx context.Context, s *floodClient) error {
	nc, err := s.tcp(ctx)
	if err != nil {
		return err
	}
	defer nc.Close()
	return readUntilClosed(nc, time.Minute)
}

// slowHello sends the start of a TLS ClientHello, one byte a second.
func slowHello(ctx context.Context, s *floodClient) error {
	nc, err := s.tcp(ctx)
	if err != nil {
		return err
	}
	defer nc.Close()
	return drip(ctx, nc, append([]byte{22, 3, 1, 2, 0, 1, 0, 1, 252, 3, 3}, make([]byte, 500)...), time.Second)
}

// handshakes completes a TLS handshake, which costs the relay a signature, and disconnects.
func handshakes(ctx context.Context, s *floodClient) error {
	c, err := s.tls(ctx)
	if err != nil {
		return err
	}
	return c.Close()
}

func slowHeaders(ctx context.Context, s *floodClient) error {
	c, err := s.tls(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	return drip(ctx, c, []byte("GET /v1/ws HTTP/1.1\r\nHost: relay\r\n"+strings.Repeat("A: b\r\n", 100)), time.Second)
}

func largeHeaders(ctx context.Context, s *floodClient) error {
	c, err := s.tls(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	if _, err := io.WriteString(c, "GET /v1/ws HTTP/1.1\r\nHost: relay\r\n"); err != nil {
		return err
	}
	line := "A: " + strings.Repeat("b", 8000) + "\r\n"
	for range 500 {
		if _, err := io.WriteString(c, line); err != nil {
			return err
		}
	}
	return readUntilClosed(c, 10*time.Second)
}

// halfOpen asks for an upgrade and says nothing more.
func halfOpen(ctx context.Context, s *floodClient) error { return s.staySilent(ctx, "/v1/ws") }

// pipes opens a connection to Skald's pipe endpoint, and never authenticates.
func pipes(ctx context.Context, s *floodClient) error { return s.staySilent(ctx, "/v1/pipe") }

func (s *floodClient) staySilent(ctx context.Context, path string) error {
	w, err := s.upgrade(ctx, path)
	if err != nil {
		return err
	}
	defer w.abort()
	return readUntilClosed(w.nc, 2*time.Minute)
}

// wrongKeys signs for somebody else.
func wrongKeys(ctx context.Context, s *floodClient) error {
	w, err := s.upgrade(ctx, "/v1/ws")
	if err != nil {
		return err
	}
	defer w.abort()
	err = s.scenario.signForAnother(w)
	if refusedWith(err, "invalid_signature") {
		s.reach(rejected)
	}
	return err
}

// pings authenticates as a new agent, and then sends only pings.
func pings(ctx context.Context, s *floodClient) error {
	return s.repeat(ctx, time.Millisecond, 1, func(int) ws.Frame { return ws.NewPingFrame(make([]byte, 100)) })
}

// fragments sends a message that never ends.
func fragments(ctx context.Context, s *floodClient) error {
	return s.repeat(ctx, 100*time.Millisecond, 1, func(n int) ws.Frame { return fragment(n, make([]byte, 8<<10)) })
}

// fragment returns fragment n of a binary message, counted from 0. It is never the last.
func fragment(n int, payload []byte) ws.Frame {
	if n == 0 {
		return ws.NewFrame(ws.OpBinary, false, payload)
	}
	return ws.NewFrame(ws.OpContinuation, false, payload)
}

// repeat authenticates as a new agent, and then writes a batch of frames at each interval. frame makes the n-th.
func (s *floodClient) repeat(ctx context.Context, every time.Duration, batch int, frame func(n int) ws.Frame) error {
	p, err := s.login(ctx, s.scenario.members.newAgent())
	if err != nil {
		return err
	}
	defer p.w.abort()
	s.reach(authenticated)
	go func() { _, _ = io.Copy(io.Discard, p.w.br) }()
	frames := make([]ws.Frame, batch)
	for n := 0; ; n += batch {
		for i := range frames {
			frames[i] = frame(n + i)
		}
		if err := p.w.write(frames...); err != nil {
			return err
		}
		if !sleep(ctx, every) {
			return nil
		}
	}
}

// claims registers a new Agentknock device.
func claims(ctx context.Context, s *floodClient) error { return s.knockDevice().Claim(ctx) }

// slowClaims sends a claim whose body never ends. posts does the same to an unknown path.
func slowClaims(ctx context.Context, s *floodClient) error {
	return s.slowPost(ctx, s.knockDevice().Path()+"/claim")
}

func posts(ctx context.Context, s *floodClient) error { return s.slowPost(ctx, "/nothing") }

func (s *floodClient) slowPost(ctx context.Context, path string) error {
	c, err := s.tls(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	if _, err := fmt.Fprintf(c, "POST %s HTTP/1.1\r\nHost: relay\r\nContent-Type: application/json\r\nContent-Length: 60000\r\n\r\n{", path); err != nil {
		return err
	}
	go func() { _, _ = io.Copy(io.Discard, c) }()
	return drip(ctx, c, make([]byte, 300), time.Second)
}

// viewers connects as an Aelos viewer with a valid token, and reads only its welcome.
func viewers(ctx context.Context, s *floodClient) error {
	return s.aelos(ctx, "viewer", aelos.ViewerClaims("org", "user", "boat", time.Now().Add(time.Hour)), time.Minute)
}

// boats connects as one and the same Aelos boat, so each connection replaces the previous one.
func boats(ctx context.Context, s *floodClient) error {
	return s.aelos(ctx, "boat", aelos.BoatClaims("org", "boat", time.Now().Add(time.Hour)), 5*time.Second)
}

func (s *floodClient) aelos(ctx context.Context, role string, claims aelos.Claims, stay time.Duration) error {
	token, err := aelos.Mint([]byte(aelosSecret), claims)
	if err != nil {
		return err
	}
	w, err := s.upgrade(ctx, "/v1/aelos")
	if err != nil {
		return err
	}
	defer w.abort()
	hello := ws.NewTextFrame(aelos.Encode(aelos.Hello{Proto: 2, Role: role, Token: token}))
	if err := w.write(hello); err != nil {
		return err
	}
	_, answer, err := w.read()
	if err != nil {
		return err
	}
	control, _ := aelos.ParseControl(answer)
	if _, isWelcome := control.(aelos.Welcome); !isWelcome {
		return errRefused
	}
	s.reach(authenticated)
	sleep(ctx, stay)
	return nil
}
