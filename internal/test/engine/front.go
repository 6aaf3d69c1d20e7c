package engine

import (
	"bytes"
	"context"
	"time"

	"blindpost/shared/gateway"
)

// stepFront is the simulated WebSocket gateway. Each of its calls blocks until the scheduler releases it, so
// the scheduler decides the order of the calls and which of them fail.
type stepFront struct{ e *Engine }

var _ gateway.Front = stepFront{}

func (f stepFront) Post(ctx context.Context, c gateway.Conn, m gateway.Message) (out gateway.Outcome, err error) {
	t := taskOf(ctx)
	m.Data = bytes.Clone(m.Data)
	err = t.step(ctx, op{kind: opPost, name: "post", conn: c, msg: m}, func() error {
		out, err = f.e.post(t, c, m)
		return err
	})
	return out, err
}

func (f stepFront) Close(ctx context.Context, c gateway.Conn, code gateway.CloseCode, reason string) error {
	t := taskOf(ctx)
	defer f.e.triedToClose(t, c)
	return t.step(ctx, op{kind: opClose, name: "close", conn: c, note: reason}, func() error {
		k := f.e.socks[c]
		f.e.watch.Closing(t, k)
		if k == nil || !k.reportedOpen() {
			return gateway.ErrGone
		}
		k.closeByRelay(code)
		return nil
	})
}

// triedToClose records a task's attempt to close c, and whether the connection stayed open.
func (e *Engine) triedToClose(t *Task, c gateway.Conn) {
	e.mu.Lock()
	defer e.mu.Unlock()
	t.attended = append(t.attended, c)
	if k := e.socks[c]; k != nil && k.Open() {
		k.unclosed = true
	}
}

func (f stepFront) Stat(ctx context.Context, c gateway.Conn) (st gateway.Stat, err error) {
	t := taskOf(ctx)
	err = t.step(ctx, op{kind: opStat, name: "stat", conn: c}, func() error {
		k := f.e.socks[c]
		if k == nil || !k.reportedOpen() {
			return gateway.ErrGone
		}
		st = gateway.Stat{ConnectedAt: k.OpenedAt, LastActiveAt: k.activeAt}
		return nil
	})
	return st, err
}

func (f stepFront) Gone(c gateway.Conn) bool {
	return f.e.Gone(c)
}

// Gone returns the front's answer to gateway.Front.Gone.
func (e *Engine) Gone(c gateway.Conn) bool {
	if e.Plan.Mode == Functions {
		return false // API Gateway cannot tell without being asked
	}
	k := e.socks[c]
	return k == nil || k.gone
}

// post hands a frame to a connection.
func (e *Engine) post(t *Task, c gateway.Conn, m gateway.Message) (gateway.Outcome, error) {
	k := e.socks[c]
	if k != nil && e.slow {
		k.shut()
		k.dropInbound()
		k.end()
	}
	taken := k != nil && k.reportedOpen()
	if taken && k.attached && !k.vanished {
		k.outbound = append(k.outbound, Frame{Data: m.Data, Text: m.Text, Mark: m.Mark, Step: e.Step})
	}
	// Some gateways count a post as activity of the connection. A simulated handler can outlive Lambda's timeout,
	// which a real one cannot, so such a late post does not count.
	if taken && e.Plan.Counts && e.Plan.Mode == Functions && time.Since(t.Begun) <= gateway.MaxHandlerTime {
		k.activeAt = e.Now()
	}
	e.world.Posted(t, k, m, taken)
	switch {
	case !taken:
		return 0, gateway.ErrGone
	case e.Plan.Mode == Functions:
		return gateway.Sent, nil
	}
	return gateway.Pending, nil
}

// frontOfTask is the front that the relay is given. It forwards to Engine.front, which a mutation
// may have wrapped.
type frontOfTask struct{ e *Engine }

var _ gateway.Front = frontOfTask{}

func (f frontOfTask) Post(ctx context.Context, c gateway.Conn, m gateway.Message) (gateway.Outcome, error) {
	return f.e.front.Post(ctx, c, m)
}

func (f frontOfTask) Close(ctx context.Context, c gateway.Conn, code gateway.CloseCode, reason string) error {
	return f.e.front.Close(ctx, c, code, reason)
}

func (f frontOfTask) Stat(ctx context.Context, c gateway.Conn) (gateway.Stat, error) {
	return f.e.front.Stat(ctx, c)
}

func (f frontOfTask) Gone(c gateway.Conn) bool {
	f.e.mu.Lock()
	defer f.e.mu.Unlock()
	return f.e.front.Gone(c)
}
