package skald

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"blindpost/internal/wire/pipereceipt"
	"blindpost/shared/gateway"
)

const (
	// pipeReadAhead is how many bytes a pipe receives before Read asks for them. It lets the peer's
	// Close return although this end has not read the last of the stream yet.
	pipeReadAhead = 1 << 20
	// pipeReceiptEvery is how often a pipe tells the relay that it is still reading.
	pipeReceiptEvery = 10 * time.Second
)

// Read implements io.Reader. It returns io.EOF when the relay reports that the peer has closed the
// pipe. It returns a [CloseError] when the relay gives another reason or, like the published relay,
// no reason. Data that the peer did not seal causes [ErrPipe]. After any error other than io.EOF,
// the stream may be truncated.
func (p *Pipe) Read(b []byte) (n int, _ error) {
	p.readMu.Lock()
	defer p.readMu.Unlock()
	for p.readErr == nil && len(b) > 0 {
		if p.readBy.ctx.Err() != nil {
			p.readErr = context.Cause(p.readBy.ctx)
			p.socket.abort()
			break
		}
		n, p.readErr = p.take(b)
		if n > 0 || p.readErr != nil {
			break
		}
		select {
		case <-p.changed:
		case <-p.readBy.ctx.Done():
		}
	}
	return n, p.readErr
}

// take returns buffered bytes, or after the last of them the end of the stream. It does not wait.
func (p *Pipe) take(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.closing:
		return 0, fmt.Errorf("failed to read from a pipe: %w", net.ErrClosed)
	case p.unread.Len() > 0:
		n, _ := p.unread.Read(b)
		p.receiveLocked()
		return n, nil
	}
	if closed, ok := errors.AsType[*CloseError](p.end); ok && closed.Code == gateway.CloseNormal && !errors.Is(p.end, errInMessage) {
		return 0, io.EOF
	}
	return 0, p.end
}

// receiveLocked starts the goroutine that reads the socket, if there is room. That goroutine ends
// when there is none, so a pipe that is abandoned does not leak it.
func (p *Pipe) receiveLocked() {
	if !p.receiving && p.end == nil && p.unread.Len() < pipeReadAhead {
		p.receiving = true
		go func() {
			for p.receive() {
			}
		}()
	}
}

// receive reads and decrypts one message, and reports whether to go on.
func (p *Pipe) receive() bool {
	sealed, binary, err := p.socket.read()
	if err != nil {
		p.finish(err)
		return false
	}
	p.opened++
	nonce := Nonce(p.in, p.opened)
	plain, err := p.aead.Open(sealed[:0], nonce[:], sealed, p.aad[:])
	if err != nil || !binary {
		p.finish(ErrPipe)
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closing {
		return true
	}
	p.unread.Write(plain)
	p.received++
	if p.socket.receipts && time.Since(p.lastReceipt) >= pipeReceiptEvery {
		p.lastReceipt = time.Now()
		p.socket.pong(pongReceipt, pipereceipt.Format(p.received))
	}
	p.wakeReader()
	p.receiving = p.unread.Len() < pipeReadAhead
	return p.receiving
}

// finish ends the connection. It answers a close frame before Read reports the end, because the program may exit
// then, and the answer tells the peer how many of its messages have arrived.
func (p *Pipe) finish(cause error) {
	if closed, ok := errors.AsType[*CloseError](cause); ok {
		cut := time.AfterFunc(pipeAnswerWait, p.socket.abort)
		p.socket.writeClose(closed.Code, p.received) // only this goroutine writes p.received
		cut.Stop()
	}
	p.mu.Lock()
	p.end = cause
	p.mu.Unlock()
	p.socket.abort()
	close(p.ended)
	p.wakeReader()
}

func (p *Pipe) wakeReader() {
	select {
	case p.changed <- struct{}{}:
	default:
	}
}
