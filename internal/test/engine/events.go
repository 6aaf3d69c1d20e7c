package engine

import (
	"context"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"blindpost/shared/gateway"
)

// This file starts a handler of the relay for each event of a connection. When the handler ends, it does what
// the real gateway (the "front") and its queue would do: go on, retry, or close.

// maxAttempts is how often an event or a job is tried. The plan has fewer faults, so one that fails
// this often has hit a bug.
const maxAttempts = 20

// upgradeTime is how long API Gateway waits for the answer to an upgrade.
const upgradeTime = 29 * time.Second

// reap deals with the tasks that have ended, in the order in which they began.
func (e *Engine) reap() {
	for {
		i := slices.IndexFunc(e.tasks, func(t *Task) bool { return t.done })
		if i < 0 {
			return
		}
		t := e.tasks[i]
		e.tasks = slices.Delete(e.tasks, i, i+1)
		if e.last == t {
			e.last = nil
		}
		e.taskEnded(t)
	}
}

func (e *Engine) taskEnded(t *Task) {
	switch {
	case t.Killed:
		e.tracef("%v was killed", t)
	case t.Err != nil:
		e.world.Text("error", t.Err.Error())
		e.tracef("%v ends with an error: %v", t, t.Err)
	default:
		e.tracef("%v ends", t)
	}
	e.retire(t.proc)
	e.world.TaskEnded(t)
	if t.ended != nil {
		t.ended(t)
	}
	if t.proc.dead && e.Plan.Mode == OneProcess {
		return
	}
	k := t.Socket
	if k != nil {
		k.busy = nil
	}
	failed := t.Killed || t.Err != nil
	switch t.What {
	case "connect":
		e.connectEnded(t, failed)
	case "frame", "confirmed":
		e.eventEnded(t, failed)
	case "disconnect":
		// In the functions, a failed Disconnect may or may not be retried.
		if failed && e.Plan.Mode == Functions {
			if e.Chance(500) {
				return
			}
			e.watch.Unreported(k)
		}
		k.disconnected = true
		k.gone = true
	case "job":
		e.jobEnded(t, failed)
	}
}

// connect starts the handler for a new connection.
func (e *Engine) connect(k *Socket, header http.Header, remote byte) {
	p := e.handlerProcess()
	ev := gateway.ConnectEvent{
		Conn: k.ID, Path: k.Path, Header: header, At: e.Now(), RemoteIP: netip.AddrFrom4([4]byte{10, 0, 0, remote}),
	}
	e.newTask("connect", p, k).begin(func(ctx context.Context) (any, error) { return p.relay.Connect(ctx, ev) })
}

func (e *Engine) connectEnded(t *Task, failed bool) {
	k := t.Socket
	res, _ := t.Result.(gateway.ConnectResult)
	// API Gateway does not wait for ever.
	late := e.Plan.Mode == Functions && time.Since(t.Begun) > upgradeTime
	accepted := !failed && !late && res.Accepted()
	if !accepted {
		if failed || late {
			res = gateway.ConnectResult{}
		}
		k.shut()
		k.disconnected = true
		k.gone = true
		e.world.Connected(k, false, res)
		k.detach()
		return
	}
	k.open = true
	k.OpenedAt = e.Now()
	k.activeAt = e.Now()
	k.opened = time.Now()
	k.idleAfter = res.IdleAfter
	for _, m := range res.First {
		k.outbound = append(k.outbound, Frame{Data: m.Data, Text: m.Text, Step: e.Step})
	}
	e.world.Connected(k, true, res)
}

// handle gives the next event of a connection to a handler.
func (e *Engine) handle(k *Socket) {
	ev := k.inbound[0]
	if ev.kind == upEnd {
		e.tracef("%v: the front sees it closed by the peer", k)
		k.inbound = k.inbound[1:]
		k.shut()
		k.end()
		return
	}
	ev.attempts++
	p := e.handlerProcess()
	what := "frame"
	if ev.kind == upPong {
		what = "confirmed"
	}
	t := e.newTask(what, p, k)
	t.ev = ev
	t.Attempt = ev.attempts
	t.Data = ev.data
	t.About = ev.about
	t.Marks = ev.marks
	if ev.kind == upPong {
		c := gateway.ConfirmedEvent{Conn: k.ID, Marks: slices.Clone(ev.marks), At: e.Now()}
		t.begin(func(ctx context.Context) (any, error) { return nil, p.relay.Confirmed(ctx, c) })
		return
	}
	f := gateway.FrameEvent{Conn: k.ID, Data: slices.Clone(ev.data), Text: ev.text, At: ev.at}
	if e.Plan.Mode == Functions {
		f.ID = "f" + strconv.Itoa(ev.id)
		if e.inBatch(ev) {
			f.Followed = true
			f.Redelivered = ev.attempts > 1
		}
	}
	t.begin(func(ctx context.Context) (any, error) { return p.relay.Frame(ctx, f) })
}

// inBatch reports whether a frame comes with successors in a batch of the queue, as every second one does. A
// repetition of any other frame looks like a new message of the queue, as when the front has queued it twice.
func (e *Engine) inBatch(ev *event) bool {
	return ev.kind != upPong && ev.id%2 == 0
}

// batchFails draws whether the invocation dies later in the frame's batch. That does not count towards the plan's
// maximum of faults, which would seldom last until one of the rarer kinds of frame.
func (e *Engine) batchFails(ev *event) bool {
	return e.inBatch(ev) && e.Plan.Faults.Twice > 0 && !e.calm && e.Chance(200)
}

// eventEnded is called when the handler of a frame or a pong has ended. On Lambda a failed event is retried,
// and a successful one may be delivered twice. The single process closes the connection after a failure.
func (e *Engine) eventEnded(t *Task, failed bool) {
	k := t.Socket
	ev := t.ev
	if e.Plan.Mode == Functions {
		if failed {
			if ev.attempts < maxAttempts {
				k.retryAt = time.Now().Add(time.Duration(ev.attempts) * time.Second)
				return // it stays the first in the queue
			}
			e.Violate("events", "%v fails again and again: %v", t, t.Err)
		}
		if !failed && !ev.again && (e.fault(e.Plan.Faults.Twice) || e.batchFails(ev)) {
			e.tracef("%v comes again", t)
			ev.again = true
			return
		}
	}
	if len(k.inbound) > 0 && k.inbound[0] == ev {
		k.inbound = k.inbound[1:]
	}
	e.over(ev)
	if failed && !k.closed {
		e.tracef("%v: the front closes it because its handler has failed", k)
		k.Code = gateway.CloseInternal
		k.shut()
		k.dropInbound()
		k.end()
	}
}

func (e *Engine) disconnect(k *Socket) {
	p := e.handlerProcess()
	ev := gateway.DisconnectEvent{Conn: k.ID, Code: k.code(), At: k.endAt}
	e.newTask("disconnect", p, k).begin(func(ctx context.Context) (any, error) { return nil, p.relay.Disconnect(ctx, ev) })
}

// Call runs a request to the relay that uses no WebSocket connection, such as an operator's
// command. ended is called when the task is over. A task that was killed has no result.
func (e *Engine) Call(name string, do func(ctx context.Context, d Instance) (any, error), ended func(*Task)) {
	p := e.handlerProcess()
	t := e.newTask("call", p, nil)
	t.Kind = name
	t.ended = ended
	t.begin(func(ctx context.Context) (any, error) { return do(ctx, Instance{p.relay, p.dialect}) })
}
