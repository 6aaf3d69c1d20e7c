package agentknock

import (
	"context"
	"fmt"
	"slices"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// In the functions, a client's resume can be handled before a request that the front has got
// earlier. The client stops at inactive, so that request must begin nothing afterwards. The resume
// therefore leaves a fence under the key of the exchange: either the request is stored first and
// the resume gets the state, or the request finds the fence. A request that the front gets later
// begins the exchange as usual. A fence is a void record whose Fence is set.

// fenceTTL is longer than a queue tries a frame.
const fenceTTL = time.Hour

// fences reports whether a request was sent before the resume that has left x, which may be nil.
// Within one millisecond only the connection of the resume is taken to be later.
func (x *record) fences(m move) bool {
	if x == nil || x.Client != m.Client {
		return false
	}
	at, fence := m.at.UnixMilli(), x.Fence.UnixMilli()
	return at < fence || at == fence && !slices.Contains(x.Conns, m.conn)
}

// ifNoExchange holds while the key of an exchange has what was read there: a fence, or nothing.
func ifNoExchange(fence *record) table.Cond {
	if fence == nil {
		return table.IfAbsent()
	}
	return table.IfEqual(exchangeFence, table.Number(fence.Fence.UnixMilli()))
}

// raiseFence is for a client's resume of an exchange that there is not.
func (d *Dialect) raiseFence(ctx context.Context, h deviceKeys, m move) error {
	now := d.core.Now()
	if !d.distributed() || timeOf(m.Request).Before(now.Add(-maxAge)) {
		return nil // frames are handled as they come, or no exchange can begin with this id
	}
	x := &record{ID: m.Request, Client: m.Client, Fence: m.at, Conns: []gateway.Conn{m.conn}}
	if m.fence.fences(m) {
		x.Fence, x.Conns = m.fence.Fence, nil
	}
	op := table.Op{
		Action: table.Put, Key: h.exchangeKey(x.ID), Set: x.attrs(), Expires: now.Add(fenceTTL), Conds: []table.Cond{ifNoExchange(m.fence)},
	}
	if _, err := d.core.Table().Write(ctx, op); err != nil {
		return fmt.Errorf("failed to note a resume: %w", err)
	}
	return nil
}
