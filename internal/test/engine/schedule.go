package engine

import (
	"context"
	"slices"
	"time"
)

// This file is the scheduler. In each step it lists what can happen next, picks one choice at random by
// weight, and decides whether to inject a fault. No faults are injected while the engine is "calm".

type choiceKind uint8

const (
	doOp         choiceKind = iota + 1 // release a handler's blocked operation
	doHandle                           // start a handler for a connection's next event
	doRead                             // a peer reads a frame
	doPong                             // a peer answers a ping
	doNotice                           // the gateway notices that a peer's network is gone
	doDisconnect                       // deliver a Disconnect event
	doJob                              // run a queued job
	doAct                              // a peer starts an action
	doWait                             // let time pass
	doSweep                            // run the sweeper
	doSoon                             // call a function that was given to Engine.Soon
	doClock                            // make the relay's clock jump
)

// choice is one thing that can happen next.
type choice struct {
	kind   choiceKind
	weight int
	op     *waiting
	sock   *Socket
	job    *job
	act    func()
}

// fault draws whether to inject a fault, up to the plan's maximum.
func (e *Engine) fault(permille int) bool {
	if permille == 0 || e.calm || e.faults >= e.Plan.Most || !e.Chance(permille) {
		return false
	}
	e.faults++
	return true
}

// runStep makes one scheduling decision and carries it out. It returns false if nothing can happen.
func (e *Engine) runStep() bool {
	if e.started { // a task was started between two steps
		e.pause()
	}
	e.reap()
	if e.failure != nil {
		return false
	}
	c, ok := e.choose()
	if !ok {
		return false
	}
	e.Step++
	e.do(c)
	e.tick()
	e.reap()
	return true
}

// choose draws the next choice by weight.
func (e *Engine) choose() (choice, bool) {
	if e.last != nil && e.Chance(e.Plan.Stick*10) {
		for _, w := range e.gate {
			if w.task == e.last && w.frozen <= e.Step && !w.task.yields && !e.held(w) {
				return choice{kind: doOp, op: w}, true
			}
		}
	}
	frozen := e.listChoices()
	if len(e.choices) == 0 {
		if frozen {
			for _, w := range e.gate {
				w.frozen = 0
				w.task.yields = false
			}
			return e.choose()
		}
		if slices.ContainsFunc(e.tasks, e.free) {
			return e.waitForTimer()
		}
		return choice{}, false
	}
	total := 0
	for _, c := range e.choices {
		total += c.weight
	}
	n := e.Rand.IntN(total)
	for _, c := range e.choices {
		if n < c.weight {
			return c, true
		}
		n -= c.weight
	}
	panic("unreachable")
}

// listChoices fills e.choices, and reports whether it left out a stalled operation.
func (e *Engine) listChoices() (frozen bool) {
	e.choices = e.choices[:0]
	add := func(c choice) { e.choices = append(e.choices, c) }
	for _, w := range e.gate {
		if e.held(w) {
			continue
		}
		if (w.frozen > e.Step && !e.calm) || w.task.yields {
			frozen = true
			continue
		}
		add(choice{kind: doOp, weight: 20, op: w})
	}
	if e.recovering {
		return frozen // nothing else until the process is ready
	}
	if len(e.soon) > 0 {
		add(choice{kind: doSoon, weight: 10})
	}
	for _, k := range e.list {
		if !k.disconnected || k.attached || k.pastEnd() {
			e.listSocket(k, add)
		}
	}
	now := e.Now()
	for i, j := range e.jobs {
		if !j.at.After(now) && e.due(i) {
			add(choice{kind: doJob, weight: 5, job: e.jobs[i]})
		}
	}
	if e.sweepDue {
		add(choice{kind: doSweep, weight: 2})
	}
	if !e.calm {
		e.listActs(func(weight int, act func()) {
			if weight > 0 {
				add(choice{kind: doAct, weight: weight, act: act})
			}
		})
		if e.Plan.Wait > 0 {
			add(choice{kind: doWait, weight: e.Plan.Wait})
		}
		if e.Plan.Jumps {
			add(choice{kind: doClock, weight: 1 + e.Plan.MoreJumps})
		}
	}
	return frozen
}

func (e *Engine) listSocket(k *Socket, add func(choice)) {
	if k.open && k.busy == nil && len(k.inbound) > 0 && !k.retryAt.After(time.Now()) && (k.disconnected || !k.pastEnd()) {
		add(choice{kind: doHandle, weight: 10, sock: k})
	}
	if k.attached && k.open && (len(k.outbound) > 0 || k.closed) {
		add(choice{kind: doRead, weight: 10, sock: k})
	}
	if len(k.read) > 0 && !k.vanished && !k.closed {
		add(choice{kind: doPong, weight: 5, sock: k})
	}
	if k.idleTimedOut() {
		add(choice{kind: doNotice, weight: 5, sock: k})
	}
	if k.canDisconnect() {
		add(choice{kind: doDisconnect, weight: 5, sock: k})
	}
}

// waitForTimer lets time pass for a task that waits for a timer.
func (e *Engine) waitForTimer() (choice, bool) {
	e.waited++
	if e.waited > 60 {
		e.Violate("stuck", "%v waits for ever", e.tasks[0])
		return choice{}, false
	}
	e.wait(time.Second)
	e.reap()
	c, ok := e.choose()
	e.waited = 0
	return c, ok
}

func (e *Engine) do(c choice) {
	e.hashDecision(c.kind, e.Step, 0)
	switch c.kind {
	case doOp:
		e.releaseOp(c.op)
	case doHandle:
		e.handle(c.sock)
	case doRead:
		c.sock.peerReads()
	case doPong:
		c.sock.pong()
	case doNotice:
		e.tracef("%v: the front notices that the peer is gone", c.sock)
		c.sock.shut()
		c.sock.end()
	case doDisconnect:
		e.disconnect(c.sock)
	case doJob:
		e.runJob(c.job)
	case doAct:
		c.act()
	case doWait:
		e.letTimePass()
	case doSweep:
		e.sweep()
	case doSoon:
		do := e.soon[0]
		e.soon = e.soon[1:]
		do()
	case doClock:
		e.SetClock(e.drawJump())
	}
}

// releaseOp stalls a waiting operation, or releases it with a verdict.
func (e *Engine) releaseOp(w *waiting) {
	t := w.task
	if !e.calm && w.frozen == 0 && e.Chance(e.Plan.Freeze) {
		w.frozen = e.Step + 10 + e.Rand.IntN(150)
		e.tracef("%v is held up before %s", t, e.describeOp(&w.op))
		return
	}
	e.release(w, e.verdict(w))
}

// release carries out the verdict on an operation.
func (e *Engine) release(w *waiting, v verdict) {
	t := w.task
	e.hashDecision(doOp, t.ID, v)
	e.last = t
	if v != run {
		t.Faulty = true
	}
	if v == fail || v == die {
		e.watch.Faulty(t, w.op.fault(false, v == die))
		e.traceOp(w, v, nil)
	}
	if v == deny {
		e.deny(w.op.conn)
	}
	if v == run || v == fail || v == vanish || v == deny {
		e.unblock(w, v)
		return
	}
	if v == doAndFail {
		e.unblock(w, v)
		e.pause()
		e.watch.Faulty(t, w.op.fault(true, false))
		return
	}
	e.counts.Crashes++
	if v == die {
		t.proc.kill()
	}
	e.unblock(w, v)
	e.pause()
	t.proc.kill()
	if v == doAndDie {
		e.watch.Faulty(t, w.op.fault(true, true))
	}
	if e.Plan.Mode == OneProcess {
		e.crash()
		return
	}
	e.killWaiting() // the handler's other operations
}

// verdict decides whether something goes wrong with an operation.
func (e *Engine) verdict(w *waiting) verdict {
	f := &e.Plan.Faults
	fault := func(permille int) bool {
		switch e.Plan.Aim {
		case "":
			return e.fault(permille)
		case w.task.What:
			return e.fault(6 * permille)
		}
		return false
	}
	switch {
	case w.task.losesAnswer && w.op.kind == opWrite:
		w.task.losesAnswer = false
		e.faults++
		return doAndFail
	case w.task.diesAfterNext:
		e.faults++
		return doAndDie
	case fault(f.Crash):
		return die
	case fault(f.CrashAfter):
		return doAndDie
	}
	if w.ctx.Err() != nil && w.op.kind == opPost { // the caller has timed out
		if e.Chance(500) {
			return fail
		}
		return doAndFail
	}
	switch w.op.kind {
	case opRead:
		if fault(f.Storage) {
			return fail
		}
	case opWrite:
		switch {
		case fault(f.Storage):
			return fail
		case fault(f.Ambiguous):
			return doAndFail
		}
	case opPost:
		switch {
		case fault(f.Post):
			return fail
		case fault(f.PostSent):
			return doAndFail
		case fault(f.Slow):
			return vanish
		case fault(f.Deny):
			return deny
		}
	case opStat:
		if fault(f.Deny) {
			return deny
		}
	case opClose:
		if fault(f.Close) {
			return fail
		}
	case opSend:
		switch {
		case fault(f.Queue):
			e.unsent = true
			return fail
		case fault(f.Ambiguous):
			return doAndFail
		}
	case opPush:
		switch {
		case fault(20 * f.Post): // there are few pushes
			if e.Chance(300) {
				e.noPushes = e.Now().Add(time.Duration(e.Rand.IntN(300)) * time.Second)
			}
			return fail
		case fault(f.PostSent):
			return doAndFail
		}
	}
	return run
}

// letTimePass advances the time by seconds. If no handler is running, it may advance it by hours or days.
func (e *Engine) letTimePass() {
	d := time.Duration(1+e.Rand.IntN(5)) * time.Second
	p, own := e.world.(Passer)
	switch idle := len(e.tasks) == 0 && !slices.ContainsFunc(e.list, (*Socket).awaitsRetry); {
	case idle && own:
		d = p.Pass()
		e.sweepDue = true
	case idle:
		long := e.Plan.Long && !slices.ContainsFunc(e.list, (*Socket).blocksLongWait)
		switch n := e.Rand.IntN(10); {
		case n < 3:
			d = 31 * time.Second
		case n < 5:
			d = 121 * time.Second
		case n < 7:
			d = 11 * time.Minute
		case long && n < 8:
			d = time.Duration(1+e.Rand.IntN(8)) * time.Hour
		case long:
			d = time.Duration(1+e.Rand.IntN(3)) * 24 * time.Hour
		}
		e.sweepDue = true
	}
	e.tracef("%v pass", d)
	e.wait(d)
}

func (e *Engine) sweep() {
	e.sweepDue = false
	p := e.handlerProcess()
	e.newTask("sweep", p, nil).begin(func(ctx context.Context) (any, error) { return nil, p.relay.Sweep(ctx) })
}
