package agentknock

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"

	"blindpost/internal/wire/closenotice"
	"blindpost/internal/wire/gatewayerror"
	"blindpost/internal/wire/textframes"
	"blindpost/internal/wire/wsread"
	"blindpost/shared/base/backoff"
)

// ErrOverflow means that a device closed its connection because its inbox was full.
var ErrOverflow = errors.New("the inbox is full")

// Inbox models the receive queue of the published app, which handles events one at a time and
// disconnects when too many are waiting. The zero value handles every event immediately.
type Inbox struct {
	// Room is how many events may wait, of whatever type.
	Room int
	// Pace is how long it takes to handle one; its answer comes after that.
	Pace time.Duration
}

// Published is the inbox of the published application.
var Published = Inbox{Room: 64, Pace: 50 * time.Millisecond}

// ErrClosed says that a connection has ended. [CodeOf] returns its close code.
var ErrClosed = errors.New("connection is closed")

// ErrGateway says that API Gateway has refused a frame, without saying which one. A [Session] and a
// [Desk] connect again, and repeat what the relay has not confirmed.
var ErrGateway = errors.New("the gateway in front of the relay has refused a frame")

// CodeOf is the close code that ended a connection, -1 if there was none.
func CodeOf(err error) int {
	if e, ok := errors.AsType[websocket.CloseError](err); ok {
		return int(e.Code)
	}
	return -1
}

// Fault is a frame that the relay must not send.
type Fault struct {
	Data []byte
	Err  error
}

func (e *Fault) Error() string { return "fault of the relay: " + e.Err.Error() }
func (e *Fault) Unwrap() error { return e.Err }

const (
	// readLimit is the largest message in bytes. One between MaxFrame and this is only a Fault.
	readLimit = 4 * MaxFrame
	// maxUnread is how many bytes may wait for Next. Each arrival counts as its message plus arrivalSize.
	maxUnread   = 8 << 20
	arrivalSize = 512
)

// Conn is one WebSocket. It reads in the background, so that it answers pings; frames wait for
// Next. While 8 MiB of them wait, it reads no more.
type Conn struct {
	role Role
	o    Options
	ws   *websocket.Conn
	done chan struct{} // closed when it has stopped reading, and handled what it has read
	// appQueue queues the arrivals that were read but not yet handled. It is nil without an Inbox.
	appQueue chan arrival
	pace     time.Duration
	// overflowed is set when the connection was closed because appQueue was full. Only the reader uses it.
	overflowed bool
	quit       context.Context // cancelled when this side ends the connection, which cuts all waits short
	cancel     context.CancelFunc

	pings atomic.Int64
	deaf  atomic.Bool

	mu sync.Mutex
	// inbox holds the arrivals that Next has not returned yet. With a simulated [Inbox], they pass appQueue first.
	inbox  []arrival
	grown  chan struct{} // closed and replaced when the inbox has grown
	unread int           // the size of inbox
	// taken signals that Next has made room.
	taken chan struct{}
	// abandoned is set if this side ended the connection while the inbox was full. Later frames are
	// discarded.
	abandoned bool
}

// arrival is a frame, a fault, or the end of the connection.
type arrival struct {
	frame Frame
	err   error
	end   bool
	size  int // of its message
}

func newConn(role Role, o Options, in Inbox) *Conn {
	c := &Conn{role: role, o: o, done: make(chan struct{}), grown: make(chan struct{}), taken: make(chan struct{}, 1)}
	c.deaf.Store(o.Deaf)
	c.quit, c.cancel = context.WithCancel(context.Background())
	if role == DeviceRole && in.Room > 0 {
		c.appQueue = make(chan arrival, in.Room)
		c.pace = in.Pace
	}
	return c
}

// start begins to read. With a simulated Inbox, a second goroutine takes the arrivals from appQueue at the app's
// pace.
func (c *Conn) start(ws *websocket.Conn) {
	c.ws = ws
	ws.SetReadLimit(readLimit)
	go func() {
		defer c.cancel()
		if c.appQueue == nil {
			defer close(c.done)
			c.read(c.handle)
			return
		}
		go func() {
			defer close(c.done)
			for a := range c.appQueue {
				if c.pace > 0 {
					_ = backoff.Sleep(c.quit, c.pace)
				}
				c.handle(a)
			}
		}()
		defer close(c.appQueue)
		c.read(c.queue)
	}()
}

// queue adds an arrival to appQueue, or closes the connection if appQueue is full.
func (c *Conn) queue(a arrival) {
	select {
	case c.appQueue <- a:
		return
	default:
	}
	if a.end { // the end of the connection does not count towards the limit
		c.appQueue <- a
		return
	}
	c.overflowed = true
	_ = c.ws.CloseNow()
}

// handle passes an arrival to OnFrame, or puts it into the inbox for Next.
func (c *Conn) handle(a arrival) {
	if a.err == nil && c.o.OnFrame != nil {
		c.o.OnFrame(a.frame)
		return
	}
	c.put(a)
}

func (c *Conn) read(take func(arrival)) {
	for {
		kind, data, err := wsread.Next(context.Background(), c.ws)
		if errors.Is(err, websocket.ErrMessageTooBig) {
			take(arrival{err: &Fault{Err: fmt.Errorf("a frame of more than %d bytes", readLimit)}})
			_ = c.ws.CloseNow()
		}
		if c.overflowed {
			err = ErrOverflow
		}
		if err != nil {
			take(arrival{err: fmt.Errorf("%w: %w", ErrClosed, err), end: true})
			return
		}
		f, err := Decode(data, c.role)
		if err != nil && c.o.CloseNotice {
			if notice, ok := closenotice.Decode(data); ok {
				_ = c.ws.CloseNow()
				closed := websocket.CloseError{Code: websocket.StatusCode(notice.Code), Reason: notice.Reason}
				take(arrival{err: fmt.Errorf("%w: %w", ErrClosed, closed), end: true})
				return
			}
		}
		switch {
		case err != nil && gatewayerror.Is(data):
			take(arrival{err: ErrGateway})
			continue
		case kind != websocket.MessageText:
			err = errors.New("a binary message")
		case len(data) > MaxFrame:
			err = fmt.Errorf("a frame of %d bytes", len(data))
		}
		if err != nil {
			err = &Fault{Data: data, Err: err}
		}
		take(arrival{frame: f, err: err, size: len(data)})
	}
}

// put adds an arrival to the inbox, when there is room.
func (c *Conn) put(a arrival) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for !a.end && (c.abandoned || c.unread >= maxUnread) {
		if c.abandoned || c.o.OnFrame != nil { // with OnFrame only faults get here, and Next may never be called
			return
		}
		c.mu.Unlock()
		select {
		case <-c.taken:
		case <-c.quit.Done():
		}
		c.mu.Lock()
		c.abandoned = c.quit.Err() != nil && c.unread >= maxUnread
	}
	c.unread += arrivalSize + a.size
	c.inbox = append(c.inbox, a)
	close(c.grown)
	c.grown = make(chan struct{})
}

// Next returns the next frame, a *Fault for an invalid one, or [ErrGateway]. After the last one it
// always returns [ErrClosed].
func (c *Conn) Next(ctx context.Context) (Frame, error) {
	for {
		c.mu.Lock()
		if len(c.inbox) > 0 {
			a := c.inbox[0]
			if !a.end {
				c.inbox[0] = arrival{}
				c.inbox = c.inbox[1:]
				c.unread -= arrivalSize + a.size
				select {
				case c.taken <- struct{}{}:
				default:
				}
			}
			c.mu.Unlock()
			return a.frame, a.err
		}
		grown := c.grown
		c.mu.Unlock()
		select {
		case <-grown:
		case <-ctx.Done():
			return Frame{}, ctx.Err()
		}
	}
}

// Waiting describes the frames that Next has not returned yet, for error messages.
func (c *Conn) Waiting() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var all []string
	for _, a := range c.inbox {
		if a.err != nil {
			all = append(all, a.err.Error())
		} else {
			all = append(all, a.frame.String())
		}
	}
	return all
}

// onPing is called by the reader for each ping and reports whether to answer it.
func (c *Conn) onPing(context.Context, []byte) bool {
	c.pings.Add(1)
	return !c.deaf.Load()
}

// Deafen stops answering pings, as if the connection had been opened with Options.Deaf.
func (c *Conn) Deafen() { c.deaf.Store(true) }

// Pings is the number of received pings.
func (c *Conn) Pings() int { return int(c.pings.Load()) }

// Send sends a frame, valid or not.
func (c *Conn) Send(ctx context.Context, f Frame) error { return c.SendText(ctx, f.Encode()) }

// SendText sends a text message.
func (c *Conn) SendText(ctx context.Context, data []byte) error {
	if err := textframes.Write(ctx, c.ws, data); err != nil {
		return fmt.Errorf("failed to send: %w", err)
	}
	return nil
}

// SendBinary sends a binary message.
func (c *Conn) SendBinary(ctx context.Context, data []byte) error {
	if err := c.ws.Write(ctx, websocket.MessageBinary, data); err != nil {
		return fmt.Errorf("failed to send: %w", err)
	}
	return nil
}

// SendPart begins a text message that never ends.
func (c *Conn) SendPart(ctx context.Context, data []byte) error {
	w, err := c.ws.Writer(ctx, websocket.MessageText)
	if err == nil {
		_, err = w.Write(data)
	}
	if err != nil {
		return fmt.Errorf("failed to send: %w", err)
	}
	return nil
}

// Ping sends a ping and waits for its pong.
func (c *Conn) Ping(ctx context.Context) error { return c.ws.Ping(ctx) }

// Done is closed when the connection is over.
func (c *Conn) Done() <-chan struct{} { return c.done }

// Close sends a close frame and waits for that of the relay.
func (c *Conn) Close() {
	c.cancel()
	_ = c.ws.Close(websocket.StatusNormalClosure, "")
	<-c.done
}

// Drop cuts the connection without a close frame.
func (c *Conn) Drop() {
	c.cancel()
	_ = c.ws.CloseNow()
	<-c.done
}
