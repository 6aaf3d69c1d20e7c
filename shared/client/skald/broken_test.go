package skald

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// After a failed write the member counts as disconnected, so a caller that waits for a connection
// and sends again does not spin.
func TestSendAgainAfterAFailedWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPipeRelay(t)
		agent, client := r.pair(t, nil, nil)
		agent.rest()
		l := agent.current()
		l.w.abort()
		tries := 0
		for {
			tries++
			if tries > 10 {
				t.Fatal("Send failed ten times, want WaitConnected to wait for a new connection")
			}
			err := agent.Send(t.Context(), client.Identity().PublicKey(), note(t, "x"), false)
			if err == nil {
				break
			}
			if !errors.Is(err, ErrNotConnected) {
				t.Fatal(err)
			}
			if err := agent.WaitConnected(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if tries != 2 {
			t.Errorf("%d tries, want 2", tries)
		}
	})
}

// halfBroken is a connection that can still be read after its writes have begun to fail.
type halfBroken struct {
	net.Conn
	isBroken *atomic.Bool
	failed   chan<- struct{}
}

func (c halfBroken) Write(b []byte) (int, error) {
	if !c.isBroken.Load() {
		return c.Conn.Write(b)
	}
	select {
	case c.failed <- struct{}{}:
	default:
	}
	return 0, &net.OpError{Op: "write", Err: syscall.EPIPE}
}

// An agent that missed the reason would connect again, and displace its successor.
func TestAFailedWriteDoesNotHideTheCloseFrame(t *testing.T) {
	for name, write := range map[string]func(context.Context, testAgent, PublicKey, *fakePeer){
		"a ping":            func(context.Context, testAgent, PublicKey, *fakePeer) {}, // it becomes due by itself
		"a pong":            func(ctx context.Context, _ testAgent, _ PublicKey, p *fakePeer) { _ = p.ws.Ping(ctx) },
		"a list of clients": func(ctx context.Context, a testAgent, key PublicKey, _ *fakePeer) { _ = a.Revoke(ctx, key) },
		"a message": func(ctx context.Context, a testAgent, key PublicKey, _ *fakePeer) {
			_ = a.Send(ctx, key, note(t, "x"), true)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newPipeRelay(t)
				var isBroken atomic.Bool
				failed := make(chan struct{}, 1)
				agent, client := r.pair(t, func(c *AgentConfig) {
					dial := c.Dial.DialContext
					c.Dial.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
						conn, err := dial(ctx, network, address)
						return halfBroken{conn, &isBroken, failed}, err
					}
				}, nil)
				agent.rest()
				peer := r.peer(agent.Identity().PublicKey())
				isBroken.Store(true)
				go write(t.Context(), agent, client.Identity().PublicKey(), peer)
				<-failed
				time.Sleep(writeGrace / 2)
				_ = peer.ws.Close(4001, "replaced")
				if got := next[Disconnected](t, agent.recorder); !got.Final || !errors.Is(got.Err, ErrReplaced) {
					t.Errorf("the connection ended with %+v, want a final ErrReplaced", got)
				}
			})
		})
	}
}
