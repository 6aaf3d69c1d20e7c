package skald

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"blindpost/internal/wire/pipereceipt"
	"blindpost/shared/gateway"
)

const (
	// pipeSilence is how long Close waits for a relay that sends nothing. Blindpost pings every 30 s,
	// and ends a pipe that makes no progress after 2 minutes.
	pipeSilence = 150 * time.Second
	// pipeAnswerWait bounds a closing handshake on which no data of this end depends.
	pipeAnswerWait = 5 * time.Second
)

// ErrPipeUnconfirmed says that the peer may not have received everything that was written to a pipe.
var ErrPipeUnconfirmed = errors.New("the peer has not confirmed all that was written to the pipe")

// Close implements io.Closer. It ends both directions, discards what was not read, and waits until
// the peer has received everything that was written. If that is not confirmed, the error is
// [ErrPipeUnconfirmed] and names the cause. Further calls wait for the first and return its result.
//
// Close waits for as long as the peer goes on reading, but not past the write deadline, which may
// be set meanwhile, and not for a relay that is silent for 150 s. It aborts the pipe at once if a
// Write is going on or has failed, or if a deadline has passed: the peer then knows that the stream
// is incomplete.
//
// Received means that the peer's library has the bytes; this package buffers up to 1 MiB ahead of Read. The peer
// confirms that with a receipt, which counts the messages that it has received. In two cases nil promises less. If
// a peer with another library closes first, it means that the relay has written everything to that peer. With
// Skald's published relay, which has no receipts, it means only that the relay has read everything, or has ended
// the pipe without an error.
func (p *Pipe) Close() error {
	if !p.closeCalled.Swap(true) {
		if err := p.close(); err != nil {
			p.closeErr = fmt.Errorf("%w: %w", ErrPipeUnconfirmed, err)
		}
		close(p.closed)
	}
	<-p.closed
	return p.closeErr
}

func (p *Pipe) close() error {
	p.readBy.timer.Stop()
	defer p.writeBy.timer.Stop()
	p.mu.Lock()
	p.closing = true
	p.unread = bytes.Buffer{}
	received := p.received
	p.receiveLocked()
	p.mu.Unlock()
	p.wakeReader()
	defer func() {
		p.socket.abort()
		<-p.ended
	}()

	if !p.writeMu.TryLock() {
		return errors.New("it was closed during a Write")
	}
	sent := p.sent
	failed := p.writeErr
	p.writeErr = fmt.Errorf("failed to write to a pipe: %w", net.ErrClosed)
	p.writeMu.Unlock()
	if failed != nil {
		return failed
	}

	timeout := pipeSilence
	if sent == 0 {
		timeout = pipeAnswerWait
	}
	err := p.handshake(received, timeout)
	if sent == 0 {
		return nil
	}
	if err != nil {
		return err
	}
	return p.confirmed(sent)
}

// handshake sends the close frame, and waits until the connection has ended.
func (p *Pipe) handshake(received uint64, timeout time.Duration) error {
	select {
	case <-p.ended:
		return nil
	default:
	}
	if err := cmp.Or(context.Cause(p.readBy.ctx), context.Cause(p.writeBy.ctx)); err != nil {
		return err
	}
	go func() { // ends with the transport at the latest
		if !p.socket.receipts {
			p.socket.flush()
		}
		p.socket.writeClose(gateway.CloseNormal, received)
	}()
	silence := time.NewTimer(timeout)
	defer silence.Stop()
	for {
		select {
		case <-p.ended:
			return nil
		case <-p.writeBy.ctx.Done():
			return context.Cause(p.writeBy.ctx)
		case <-silence.C:
		}
		left := timeout - p.socket.idle()
		if left <= 0 || timeout == pipeAnswerWait {
			return fmt.Errorf("the relay has been silent for %v", timeout)
		}
		silence.Reset(left)
	}
}

// confirmed returns nil if the way the connection ended confirms that all sent messages arrived.
// Otherwise it returns the reason.
func (p *Pipe) confirmed(sent uint64) error {
	closed, ok := errors.AsType[*CloseError](p.end)
	if !ok && p.socket.flushed.Load() {
		return nil
	}
	if !ok || (closed.Code != gateway.CloseNormal && closed.Code != gateway.CloseNoStatus) {
		return p.end
	}
	if n, _ := pipereceipt.Parse(closed.Reason); p.socket.receipts && n < sent {
		return fmt.Errorf("it has confirmed %d of %d messages", n, sent)
	}
	return nil
}
