package agentknock

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// This file loads and saves flow-control windows (window.go): in memory in one process, and in the table on Lambda. A save
// fails if another handler has saved since the load, and the change is then made again.
//
// The binary needs no item for a window, which ends with its connection. Each exchange would write that item six times.

// windowStore keeps the window of each device connection.
type windowStore interface {
	// load returns a window that the caller may change, nil if there is none.
	load(ctx context.Context, c gateway.Conn) (*window, error)
	// save stores a window, which the caller must not use afterwards. It may skip an unchanged one
	// unless force is set. table.ErrCondition reports a concurrent save.
	save(ctx context.Context, w *window, force bool) error
	forget(ctx context.Context, c gateway.Conn) error
}

// newWindowStore uses the runtime's memory if it has one.
func newWindowStore(d *deps) windowStore {
	if d.Memory != nil {
		return memoryWindows{d.Memory}
	}
	return tableWindows{d.Env}
}

// loadWindow reads the window of a connection. A new one starts with one slot taken, for the
// push_registration frame that opens every connection.
func (ob *outbox) loadWindow(ctx context.Context, c gateway.Conn) (*window, error) {
	w, err := ob.windows.load(ctx, c)
	if err != nil {
		return nil, err
	}
	now := ob.deps.Now().UnixMilli()
	if w == nil {
		w = &window{Frames: []outstanding{{At: now}}}
	}
	w.conn = c
	w.distributed = ob.deps.Distributed
	w.limit = ob.limits.Load().DeviceOutstanding
	w.now = now
	w.applyTimeouts()
	return w, nil
}

// writeIfChanged is the result of a change that forces no write.
const writeIfChanged = false

// updateWindow applies change to a window and retries on conflict. change returns true to force a write.
func (ob *outbox) updateWindow(ctx context.Context, c gateway.Conn, change func(*window) (force bool)) error {
	return ob.deps.retry(ctx, "update the window", func() error {
		w, err := ob.loadWindow(ctx, c)
		if err != nil {
			return err
		}
		force := change(w)
		// What now waits for a slot needs a flush when one times out. That job is sent before the save, so that a saved
		// window never names a timer whose job does not exist.
		var noDeadline time.Time
		if err := ob.scheduleFlush(ctx, w, noDeadline); err != nil {
			return err
		}
		return ob.windows.save(ctx, w, force)
	})
}

// memoryWindows keeps windows decoded. Handlers change a copy, so one that fails leaves no trace.
type memoryWindows struct{ memory *core.Memory }

func (m memoryWindows) load(_ context.Context, c gateway.Conn) (*window, error) {
	stored, ok := m.memory.Load(c).(*window)
	if !ok {
		return nil, nil
	}
	w := *stored
	w.Frames = append(make([]outstanding, 0, len(w.Frames)+1), w.Frames...) // most changes add one
	w.Queued = slices.Clone(w.Queued)
	w.PostedAcks = slices.Clone(w.PostedAcks)
	w.original = stored
	return &w, nil
}

func (m memoryWindows) save(_ context.Context, w *window, _ bool) error {
	original := w.original
	w.original = nil // or each window would keep all earlier ones alive
	if !m.memory.CompareAndSwap(w.conn, original, w) {
		return fmt.Errorf("save the window of connection %s: %w", w.conn, table.ErrCondition)
	}
	return nil
}

func (m memoryWindows) forget(_ context.Context, c gateway.Conn) error {
	m.memory.Delete(c)
	return nil
}

// tableWindows keeps windows as JSON in items, which functions of two versions share during a
// deployment.
type tableWindows struct{ env *core.Env }

// windowVersion and windowBody are the attributes of a window.
const (
	windowVersion = "v"
	windowBody    = "b"
)

// windowKey is under SocketPartition because a window, like the list of connections, ends with its
// connection.
func windowKey(c gateway.Conn) table.Key {
	return table.Key{Partition: SocketPartition + "w/" + string(c), Sort: "w"}
}

func (t tableWindows) load(ctx context.Context, c gateway.Conn) (*window, error) {
	it, ok, err := t.env.Find(ctx, windowKey(c), "the flow-control window")
	if err != nil || !ok {
		return nil, err
	}
	w := &window{version: it.Attrs[windowVersion].Num(), read: it.Attrs[windowBody].Raw()}
	if json.Unmarshal(w.read, w) != nil {
		return nil, fmt.Errorf("malformed window of connection %s", c)
	}
	return w, nil
}

func (t tableWindows) save(ctx context.Context, w *window, force bool) error {
	body, err := json.Marshal(w)
	if err != nil {
		return fmt.Errorf("encode the window of connection %s: %w", w.conn, err)
	}
	if !force && bytes.Equal(body, w.read) {
		return nil
	}
	op := table.Op{
		Action: table.Put, Key: windowKey(w.conn), Conds: []table.Cond{table.IfAbsent()},
		Set: table.Attrs{windowVersion: table.Number(w.version + 1), windowBody: table.Bytes(body)},
	}
	if w.version != 0 {
		op.Conds = []table.Cond{table.IfEqual(windowVersion, table.Number(w.version))}
	}
	if ttl := t.env.ConnRecordTTL; ttl > 0 { // the front may never report the Disconnect that deletes it
		op.Expires = t.env.Now().Add(ttl)
	}
	if _, err := t.env.Table.Write(ctx, op); err != nil {
		return fmt.Errorf("save the window of connection %s: %w", w.conn, err)
	}
	return nil
}

func (t tableWindows) forget(ctx context.Context, c gateway.Conn) error {
	if _, err := t.env.Table.Write(ctx, table.Op{Action: table.Delete, Key: windowKey(c)}); err != nil {
		return fmt.Errorf("delete the window of connection %s: %w", c, err)
	}
	return nil
}

// recordAck frees the slot of a message that the device has acked or responded to, and reports whether
// waiting frames may fit now.
func (ob *outbox) recordAck(ctx context.Context, c gateway.Conn, id string, k kind) (unblocked bool, err error) {
	err = ob.updateWindow(ctx, c, func(w *window) bool {
		// API Gateway may swap a device's acks of a request and of its completion. The state machine ignores that of the
		// completion if it comes first, and the exchange would not settle. So it is kept for the handler of the
		// request's ack; see swapped_acks.go.
		if w.distributed && k == completion {
			w.keepEarlyAck(id)
		}
		freed := w.ack(id, k)
		unblocked = freed && w.blocked()
		return writeIfChanged
	})
	return unblocked, err
}

// reserve reserves a slot for a message, and reports whether to post it now. If not, flush posts it
// later, or it was already posted.
func (ob *outbox) reserve(ctx context.Context, c gateway.Conn, x *exchangeRecord, p outgoing) (post bool, err error) {
	// A drain that runs beside this handler must not take the message for posted because it has a slot, or its caught_up
	// could overtake the message. So that slot is Unsure, and the drain posts the message too.
	slot := outstanding{ID: x.ID, Kind: p.Kind, Class: classOf(x.Address, x.Behind), Size: int(x.Sizes[p.Kind]), Unsure: p.besideDrain}
	err = ob.updateWindow(ctx, c, func(w *window) bool {
		post = w.tryReserve(slot, p.again)
		// A concurrent flush may have read the index before this message was stored, and be about to save the window as
		// unblocked. Nobody would then post the message. So write even an unchanged window: the flush conflicts, and reads again.
		return !post
	})
	return post, err
}
