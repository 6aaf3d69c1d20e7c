//go:build aws

package singlefault

import (
	"context"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/functions/internal/localstack"
	"blindpost/internal/memnet"
	"blindpost/internal/trylisten"
)

// frontScenarios need what API Gateway lacks: pipes, or the certainty that each frame reaches a function.
var frontScenarios = []scenario{
	{name: "pairing-plain", run: pairing, plain: true},
	{name: "revocation-plain", run: revocation, plain: true},
	{name: "revocation-online-plain", run: revocationOnline, plain: true},
	{name: "reconnecting-phone-plain", run: reconnectingPhone, plain: true},
	{name: "conversation-plain", run: conversation, plain: true},
	{name: "send-and-close-plain", run: sendAndClose, plain: true},
	{name: "answer-and-close-plain", run: answerAndClose, plain: true},
	{name: "pipe-plain", run: pipe, plain: true},
}

var behindFront = localstack.Options{IdleLife: warm, BinaryFront: true}

func TestBinaryFront(t *testing.T) {
	testScenarios(t, behindFront, slices.Concat(scenarios, frontScenarios))
}

// entrance is where peers connect: API Gateway or the binary front.
type entrance interface {
	URL() string
	Client() *http.Client
	// Vanish takes the network away from all open connections, without telling the relay.
	Vanish()
}

// frontNetwork connects peers to the binary front.
type frontNetwork struct {
	listener *memnet.Listener
	client   *http.Client
	outages  atomic.Int64
}

func (c *cloud) startFront() *frontNetwork {
	n := &frontNetwork{listener: memnet.Listen()}
	n.client = &http.Client{Transport: &http.Transport{DialContext: n.dial}}
	stop, err := c.stack.StartFront(&trylisten.Listener{Listener: n.listener}, nil)
	c.must(err)
	c.Cleanup(stop)
	return n
}

func (n *frontNetwork) URL() string          { return "ws://localhost" }
func (n *frontNetwork) Client() *http.Client { return n.client }
func (n *frontNetwork) Vanish()              { n.outages.Add(1) }

func (n *frontNetwork) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := n.listener.Dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	before := n.outages.Load()
	return vanishingConn{conn, func() bool { return n.outages.Load() > before }}, nil
}

// vanishingConn is a peer's end of a connection. Once it has vanished, nothing passes, not even its close.
type vanishingConn struct {
	net.Conn
	hasVanished func() bool
}

func (c vanishingConn) Read(b []byte) (int, error) {
	for {
		n, err := c.Conn.Read(b)
		if err != nil || !c.hasVanished() {
			return n, err
		}
	}
}

func (c vanishingConn) Write(b []byte) (int, error) {
	if c.hasVanished() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c vanishingConn) Close() error {
	if c.hasVanished() {
		return c.SetDeadline(time.Now())
	}
	return c.Conn.Close()
}
