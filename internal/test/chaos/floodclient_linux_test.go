package chaos

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// flood describes one kind of abusive traffic.
type flood struct {
	name      string
	addresses int // number of source addresses
	each      int // clients at each address
	pause     time.Duration
	once      func(ctx context.Context, s *floodClient) error
	// needs is the stage at which the abuse begins. A flood that never gets there has tested nothing.
	needs stage
}

// stage is a step on a flood client's way into the relay.
type stage string

const (
	connected     stage = "connected"
	encrypted     stage = "finished the TLS handshake"
	upgraded      stage = "opened a WebSocket"
	rejected      stage = "had its signature rejected"
	authenticated stage = "authenticated"
	completed     stage = "ran to its end"
)

// floodRun runs the clients of one flood, and counts their outcomes.
type floodRun struct {
	scenario *scenario
	number   int
	flood
	done, refused atomic.Int64
	effective     atomic.Int64 // the attempts that have reached flood.needs
}

func (c *floodRun) reach(s stage) {
	if s == c.needs {
		c.effective.Add(1)
	}
}

// floodClient is one client of a flood. It calls flood.once repeatedly.
type floodClient struct {
	*floodRun
	from  net.IP
	state any // kept between calls
}

func (c *floodRun) run(ctx context.Context) {
	var all sync.WaitGroup
	for i := range c.addresses * c.each {
		s := &floodClient{floodRun: c, from: net.IPv4(127, byte(100+c.number), byte(i%c.addresses), 1)}
		all.Go(func() {
			for sleep(ctx, jitter(c.pause)) {
				if err := c.once(ctx, s); err != nil {
					c.refused.Add(1)
				} else {
					c.done.Add(1)
					c.reach(completed)
				}
			}
		})
	}
	all.Wait()
}

// tcp and tls dial. What they return is closed when ctx ends.
func (s *floodClient) tcp(ctx context.Context) (net.Conn, error) {
	nc, err := dialTCP(ctx, s.scenario.relay.Address, dialOptions{from: s.from})
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = nc.Close() })
	_ = nc.(*net.TCPConn).SetLinger(0)
	s.reach(connected)
	return nc, nil
}

func (s *floodClient) tls(ctx context.Context) (*tls.Conn, error) {
	nc, err := s.tcp(ctx)
	if err != nil {
		return nil, err
	}
	c := tls.Client(nc, s.scenario.relay.TLS)
	if err := c.HandshakeContext(ctx); err != nil {
		_ = nc.Close()
		return nil, err
	}
	s.reach(encrypted)
	return c, nil
}

// upgrade opens a WebSocket.
func (s *floodClient) upgrade(ctx context.Context, path string, header ...string) (*wire, error) {
	c, err := s.tls(ctx)
	if err != nil {
		return nil, err
	}
	key := base64.StdEncoding.EncodeToString([]byte("0123456789abcdef"))
	_, err = fmt.Fprintf(c, "GET %s HTTP/1.1\r\nHost: relay\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: %s\r\n%s\r\n",
		path, key, strings.Join(append(header, ""), "\r\n"))
	br := bufio.NewReader(c)
	var resp *http.Response
	if err == nil {
		resp, err = http.ReadResponse(br, nil)
	}
	if err == nil && resp.StatusCode != http.StatusSwitchingProtocols {
		err = fmt.Errorf("status %d", resp.StatusCode)
	}
	if err != nil {
		_ = c.Close()
		return nil, err
	}
	s.reach(upgraded)
	return &wire{nc: c, br: br}, nil
}

// login opens a WebSocket of Skald, and authenticates as m.
func (s *floodClient) login(ctx context.Context, m *member) (*peer, error) {
	w, err := s.upgrade(ctx, "/v1/ws")
	if err != nil {
		return nil, err
	}
	return s.scenario.loginOver(w, m)
}

// drip writes a byte now and then, until the relay or ctx ends it.
func drip(ctx context.Context, nc net.Conn, b []byte, every time.Duration) error {
	for i := range b {
		if _, err := nc.Write(b[i : i+1]); err != nil {
			return err
		}
		if !sleep(ctx, every) {
			return nil
		}
	}
	return nil
}

// readUntilClosed reads until the relay closes the connection, for d at most.
func readUntilClosed(nc net.Conn, d time.Duration) error {
	_ = nc.SetReadDeadline(time.Now().Add(d))
	buf := make([]byte, 4096)
	for {
		if _, err := nc.Read(buf); err != nil {
			return err
		}
	}
}
