// Package lentconn checks that no protocol keeps the *core.Conn that the core lends it for one frame.
package lentconn

import (
	"context"
	"runtime"
	"weak"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
)

// Watch follows the records that one protocol gets with the frames of authenticated connections, one frame at a time.
type Watch struct {
	core.Dialect
	lent []weak.Pointer[core.Conn]
}

// Begin puts a Watch between the core and a protocol.
func Begin(p *core.Protocol) *Watch {
	w := &Watch{Dialect: p.Dialect}
	p.Dialect = w
	return w
}

// Frame gives the protocol a copy of c to which nothing else refers, so that only the protocol can keep it in memory.
func (w *Watch) Frame(ctx context.Context, c *core.Conn, e gateway.FrameEvent) (gateway.FrameResult, error) {
	own := new(*c)
	if c.Authenticated {
		w.lent = append(w.lent, weak.Make(own))
	}
	res, err := w.Dialect.Frame(ctx, own, e)
	*c = *own
	return res, err
}

// Count returns how many records were lent, and how many of them are still in use.
func (w *Watch) Count() (lent, kept int) {
	runtime.GC()
	for _, c := range w.lent {
		if c.Value() != nil {
			kept++
		}
	}
	runtime.KeepAlive(w.Dialect) // and with it the whole relay
	return len(w.lent), kept
}
