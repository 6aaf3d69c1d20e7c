//go:build aws

package singlefault

import (
	"context"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/internal/test/emulator/inprocess"
	"blindpost/internal/test/util/memnet"
	"blindpost/internal/test/util/transcript"
	"blindpost/internal/util/trylisten"
)

// frontScenarios need what API Gateway lacks: pipes, the certainty that each frame reaches a function, or a
// front that drops repeated notices.
var frontScenarios = []scenario{
	{name: "pairing-plain", run: pairing, plain: true},
	{name: "pairing-notice", run: notice},
	{name: "pairing-notice-plain", run: notice, plain: true},
	{name: "pairing-second-notice-plain", run: secondNotice, plain: true},
	{name: "pairing-stored-notice-plain", run: storedNotice, plain: true},
	{name: "pairing-pending-notice", run: pendingNotice},
	{name: "pairing-pending-notice-plain", run: pendingNotice, plain: true},
	{name: "revocation-plain", run: revocation, plain: true},
	{name: "revocation-online-plain", run: revocationOnline, plain: true},
	{name: "reconnecting-phone-plain", run: reconnectingPhone, plain: true},
	{name: "conversation-plain", run: conversation, plain: true},
	{name: "send-and-close-plain", run: sendAndClose, plain: true},
	{name: "answer-and-close-plain", run: answerAndClose, plain: true},
	{name: "pipe-plain", run: pipe, plain: true},
}

var behindFront = inprocess.Options{IdleLife: warm, BinaryFront: true}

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

	mu    sync.Mutex
	reads []*transcript.Log // what the peer has read, for each connection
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
	return n.record(vanishingConn{conn, func() bool { return n.outages.Load() > before }}), nil
}

func (n *frontNetwork) record(conn net.Conn) net.Conn {
	n.mu.Lock()
	defer n.mu.Unlock()
	read := new(transcript.Log)
	n.reads = append(n.reads, read)
	return recordedConn{conn, io.TeeReader(conn, read)}
}

// streams returns the bytes that the peers have read, for each connection.
func (n *frontNetwork) streams() (all [][]byte) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, read := range n.reads {
		all = append(all, read.Bytes())
	}
	return all
}

type recordedConn struct {
	net.Conn
	tee io.Reader
}

func (c recordedConn) Read(b []byte) (int, error) { return c.tee.Read(b) }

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
