package agentknock

import (
	"context"
	"fmt"
	"slices"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// On Lambda the frames of two connections are handled in any order. A client's request is delayed on its first connection,
// and its resume on a second one is handled first. The relay answers "inactive", and the client gives up. If the request
// then began an exchange, the phone would show a request that nobody waits for.
//
// So the resume stores a placeholder under the exchange's key: a record that has PlaceholderAt set. It blocks the requests
// that the front received before the resume. A later request replaces it.

// placeholderTTL is longer than a queue keeps retrying a frame.
const placeholderTTL = time.Hour

// blocks reports whether cmd was sent before the resume that left the placeholder x, which may be nil.
// Within the same millisecond, only frames on the resume's connection count as later.
func (x *exchangeRecord) blocks(cmd command) bool {
	if x == nil || x.Client != cmd.Client {
		return false
	}
	at := cmd.at.UnixMilli()
	resumedAt := x.PlaceholderAt.UnixMilli()
	return at < resumedAt || (at == resumedAt && !slices.Contains(x.Conns, cmd.conn))
}

// ifNoExchange is the condition that an exchange's key still holds the given placeholder, or nothing.
func ifNoExchange(placeholder *exchangeRecord) table.Cond {
	if placeholder == nil {
		return table.IfAbsent()
	}
	return table.IfEqual(exchangePlaceholderAt, table.Number(placeholder.PlaceholderAt.UnixMilli()))
}

// writePlaceholder stores a placeholder for a client's resume of an unknown exchange.
func (ex *exchanges) writePlaceholder(ctx context.Context, keys deviceKeys, cmd command) error {
	now := ex.deps.Now()
	if !ex.deps.Distributed || timeOf(cmd.Request).Before(now.Add(-maxAge)) {
		return nil // frames are handled as they come, or no exchange can begin with this id
	}
	x := &exchangeRecord{ID: cmd.Request, Client: cmd.Client, PlaceholderAt: cmd.at, Conns: []gateway.Conn{cmd.conn}}
	if cmd.placeholder.blocks(cmd) {
		// A later resume has overtaken this one too. Keep its time, so that what it blocks stays blocked. That
		// time is not our connection's, so none is listed, and all frames of that millisecond count as earlier.
		x.PlaceholderAt = cmd.placeholder.PlaceholderAt
		x.Conns = nil
	}
	op := table.Op{
		Action: table.Put, Key: keys.exchangeKey(x.ID), Set: x.attrs(), Expires: now.Add(placeholderTTL), Conds: []table.Cond{ifNoExchange(cmd.placeholder)},
	}
	if _, err := ex.deps.Table.Write(ctx, op); err != nil {
		return fmt.Errorf("write a placeholder for device %s: %w", short(keys.device), err)
	}
	return nil
}
