package agentknock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"blindpost/shared/base/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/internal/core"
	"blindpost/shared/internal/limit"
	"blindpost/shared/internal/trail"
	"blindpost/shared/settings"
	"blindpost/shared/table"
)

// exchanges applies commands to exchanges, within the limits of their client and device.
type exchanges struct {
	core   *deps
	limits *atomic.Pointer[Limits]
	store  *store
	outbox *outbox
}

// retry does what try does, again as long as its error is table.ErrCondition, because
// another handler wrote first.
func (d *deps) retry(ctx context.Context, what string, try func() error) error {
	for range d.attempts(ctx) {
		if err := try(); !sometimes.True(errors.Is(err, table.ErrCondition), "agentknock: a change is tried again") {
			return err
		}
	}
	return fmt.Errorf("%s: %w", what, table.ErrBusy)
}

// command is what a frame asks of an exchange.
type command struct {
	scope
	event Event
	// resume asks for the state. It is no event, but a client's counts as activity.
	resume bool
	// payload is that of a new message.
	payload []byte
	// conn is the connection on which a client publishes or resumes; connAt is when it
	// was opened.
	conn   gateway.Conn
	connAt time.Time
	// at is when the front has got the frame of a client.
	at time.Time
	// fence is what this try has read in place of the exchange, see writeFence.
	fence *record
	// self is the device, for a frame of a client.
	self *core.Member
	// client is the client as it was read with the device, if clientRead says so; it counts
	// for the first try only.
	client     *clientRecord
	clientRead bool
	// doubt is set after repeated conflicts, which a missing payload can cause; see
	// expireIfPayloadMissing.
	doubt bool
	// frame is the id of the frame, by which a second delivery is found, see
	// core.Conn.FrameID. device says that the device has sent it.
	frame  string
	device bool
	// pairing is the attempt of a connection for an initial pairing. If there is no client
	// record yet, it is made from the attempt.
	pairing *attempt
}

// outcome is the outcome of a command.
type outcome struct {
	// x is the exchange after the command, nil if there is none.
	x       *record
	verdict Verdict
	// again says that the frame was handled before, perhaps not to its end: it gets the
	// same answer again.
	again bool
	// remind says that a message which the device has not acked is to be posted again: the
	// handler that has accepted the message may have died before it posted it.
	remind bool
	// taken says that this command shows that the device has the request, now or when it was
	// handled for the first time.
	taken bool
	// payload is that of the command, if it was accepted now.
	payload []byte
}

// apply applies a command, and retries on conflict. A refused command returns a *fault.
func (ex *exchanges) apply(ctx context.Context, h deviceKeys, m command) (outcome, error) {
	out, err := ex.applyOrRefuse(ctx, h, m)
	if no, ok := errors.AsType[*fault](err); ok && m.payload != nil {
		ex.core.Trail.Add(ctx, h.trace(m.scope, trail.Refused, no.code, len(m.payload)))
	}
	return out, err
}

func (ex *exchanges) applyOrRefuse(ctx context.Context, h deviceKeys, m command) (outcome, error) {
	counted := false
	for n := range ex.core.attempts(ctx) {
		out, err := ex.tryApply(ctx, h, m)
		m.clientRead = false
		m.doubt = n > 2
		if errors.Is(err, errFull) && !counted {
			// The counters include what has ended since the last recount. Only right ones refuse.
			if counted, err = ex.store.recount(ctx, h, m.Client); err == nil {
				continue
			}
		}
		switch {
		case sometimes.True(errors.Is(err, table.ErrCondition), "agentknock: another handler wrote the exchange"):
			counted = false
			continue
		case limit.IsFull(err):
			return outcome{}, &fault{codeCapacityExceeded, "the relay has no room", capacityRetry}
		case errors.Is(err, errStoredQuota):
			return outcome{}, quotaFault(ex.core.Quotas.Exceeded(h.group(), settings.QuotaStored))
		case errors.Is(err, errFull):
			return outcome{}, &fault{codeCapacityExceeded, "too much is waiting already", capacityRetry}
		}
		return out, err
	}
	return outcome{}, fmt.Errorf("update an exchange of device %s: %w", short(h.device), table.ErrBusy)
}

// errFull says that a limit on what is stored seems to be reached.
var errFull = errors.New("a limit is reached")

func (ex *exchanges) tryApply(ctx context.Context, h deviceKeys, m command) (outcome, error) {
	client := m.client
	var err error
	if !m.clientRead {
		if client, err = ex.store.loadClient(ctx, h, m.Client); err != nil {
			return outcome{}, err
		}
	}
	x, err := ex.store.loadExchange(ctx, h, m.Request, client != nil && client.State == stateRevoked)
	if err != nil {
		return outcome{}, err
	}
	if x != nil && !x.Fence.IsZero() {
		x, m.fence = nil, x
	}
	if m.doubt && x != nil {
		if err := ex.store.expireIfPayloadMissing(ctx, h, x); err != nil {
			return outcome{}, err
		}
	}
	var holds []table.Op
	if m.pairing != nil {
		if holds, err = ex.attemptConditions(ctx, h, m, client); err != nil {
			return outcome{}, err
		}
	}
	switch {
	case x != nil && x.Client != m.Client:
		return foreign(m)
	case x != nil && x.Live() && client == nil:
		// One transaction has created both, after the client was read.
		return outcome{}, table.ErrCondition
	case x == nil && m.resume && !m.device:
		return outcome{verdict: Dead}, ex.writeFence(ctx, h, m)
	case x == nil && m.event == RequestSent && !m.resume:
		if m.fence.fences(m) {
			return outcome{verdict: Dead}, nil
		}
		return ex.begin(ctx, h, m, client, holds)
	case x == nil && m.event == CompletionSent && !m.resume:
		return ex.markUsed(ctx, h, m, client, holds)
	case x == nil:
		return outcome{verdict: verdictOfUnknown(m)}, nil
	}
	if m, err = ex.dropClosedConn(ctx, m, x); err != nil {
		return outcome{}, err
	}
	out, s := ex.decide(m, x)
	if s == nil {
		return out, nil
	}
	s.deviceKeys, s.client = h, client
	if _, bytes := s.growth(); bytes > 0 {
		u, err := ex.store.loadUsage(ctx, h)
		if err != nil {
			return outcome{}, err
		}
		if s.pairs() && s.kind != response { // a response of the device counts for the whole only
			s.room = &u
			if err := ex.makeRoom(ctx, h, x, 0, bytes); err != nil {
				return outcome{}, err
			}
		}
		if ex.atCapacity(u, client, 0, bytes) {
			return outcome{}, errFull
		}
		if err := ex.core.Storage.AllowStore(ctx, h.group(), m.conn, int(bytes)); err != nil {
			return outcome{}, err
		}
	}
	if err := ex.store.commit(ctx, s); err != nil {
		return outcome{}, err
	}
	return out, nil
}

// dropClosedConn clears a command's connection if the front reports it closed. Frames of two connections
// arrive in any order, and a late frame of the older one needs no answer.
func (ex *exchanges) dropClosedConn(ctx context.Context, m command, x *record) (command, error) {
	if m.conn == "" || slices.Contains(x.Conns, m.conn) || !m.connAt.Before(x.ConnAt) {
		return m, nil
	}
	_, err := ex.core.Front.Stat(ctx, m.conn)
	if errors.Is(err, gateway.ErrGone) {
		ex.core.Runtime.EndLost(ctx, m.conn) // the front may be wrong, and the client would wait for ever
		m.conn, err = "", nil
	}
	return m, err
}

// foreign answers a command on an exchange of another client. This client has no such
// exchange, and cannot begin one with that id.
func foreign(m command) (outcome, error) {
	if m.event == RequestSent && !m.resume {
		return outcome{}, &fault{code: codeRequestIDConflict, message: "the request id belongs to another exchange"}
	}
	if m.event == CompletionSent && !m.resume {
		return outcome{verdict: Repeated}, nil
	}
	return outcome{verdict: verdictOfUnknown(m)}, nil
}

// verdictOfUnknown is the verdict on a command without an exchange.
func verdictOfUnknown(m command) Verdict {
	if !m.resume && (m.event == RequestTaken || m.event == ResponseTaken || m.event == CompletionTaken) {
		return Ignored
	}
	return Dead
}

// decide returns the outcome of a command and the step to write, nil if there is nothing to
// write.
func (ex *exchanges) decide(m command, x *record) (outcome, *step) {
	now, lim := ex.core.Now(), ex.limits.Load()
	y := x.next()
	verdict := Repeated
	if !m.resume {
		y.Exchange, verdict = x.Next(m.event)
	} else if !x.Live() && x.Phase != Settled && x.Phase != Expired {
		verdict = Dead
	}
	changed := y.Exchange != x.Exchange
	accepted := m.payload != nil && y.of(m.Kind) == Accepted && x.of(m.Kind) != Accepted
	out := outcome{x: y, verdict: verdict, again: m.frame != "" && sometimes.True(m.frame == *x.frame(m.device), "agentknock: an earlier run made the move")}
	elsewhere := m.conn != "" && y.Live() && (len(x.Conns) == 0 || m.conn != x.Conns[0])
	moved := elsewhere && !slices.Contains(x.Conns, m.conn)
	if moved {
		y.associate(m.conn, m.connAt, ex.core.Front.Gone)
	}
	out.taken = y.Request == Delivered && (x.Request != Delivered || out.again)
	s := &step{before: x, after: y, kind: m.Kind}
	if accepted {
		y.Sizes[m.Kind] = int64(len(m.payload))
		s.payload, out.payload = m.payload, m.payload
	}
	switch {
	case m.device:
	case m.resume:
		y.Heard = x.Heard || y.Live()
	case accepted || moved:
		y.Heard = false
	}
	if verdict == Repeated && (elsewhere || m.resume) {
		out.remind = out.again || y.remind(m.self)
	}
	if changed {
		y.Behind = false
	}
	if changed || moved {
		*y.frame(m.device) = m.frame
	}
	// A client's resume renews the deadline, except in a pairing, which anyone can begin. A
	// device's does not: the app resumes every open exchange on every connection. The renewal is
	// written about once a minute, so that most resumes only read.
	deadline := now.Add(lim.ExchangeTTL)
	resumed := m.resume && !m.device && x.Address == "" && deadline.Sub(x.Deadline) >= lim.ExchangeTTL/1024
	if y.Live() && (changed || resumed) {
		y.Deadline = deadline
	}
	if x.Live() && !y.Live() {
		y.Ended = now
	}
	y.settle()
	if !now.Before(y.keepUntil(lim)) {
		out.x = x
		return out, nil // it has expired, and is there only because the table rounds to seconds
	}
	if !changed && !x.stale && !moved && y.Reminded == x.Reminded && y.Heard == x.Heard && y.Deadline.Equal(x.Deadline) {
		out.x = x
		return out, nil
	}
	return out, s
}

// begin accepts the first request of an exchange.
func (ex *exchanges) begin(ctx context.Context, h deviceKeys, m command, client *clientRecord, holds []table.Op) (outcome, error) {
	if client == nil {
		client = m.pairing.client(m.Client)
	}
	if client == nil || (client.State != stateActive && client.State != statePending) {
		return outcome{}, &fault{code: codeClientInactive, message: "the client is not active"}
	}
	if !fresh(m.Request, ex.core.Now()) {
		return outcome{}, faultOfID
	}
	u, err := ex.checkRates(ctx, h, m, client)
	if err != nil {
		return outcome{}, err
	}
	size, now := int64(len(m.payload)), ex.core.Now()
	x := &record{
		Exchange: Begun(), ID: m.Request, Client: m.Client,
		Seq: u.Seq + 1, Sizes: map[kind]int64{request: size},
		Conns: []gateway.Conn{m.conn}, ConnAt: m.connAt, ClientFrame: m.frame, Deadline: now.Add(ex.limits.Load().ExchangeTTL),
	}
	s := &step{deviceKeys: h, after: x, client: client, begins: &u, fence: m.fence, attempt: holds, kind: request, payload: m.payload}
	if m.pairing != nil {
		x.Address, x.Network, s.room = m.pairing.Address, m.pairing.Network, &u
		if err := ex.makeRoom(ctx, h, x, 1, size); err != nil {
			return outcome{}, err
		}
	}
	if ex.atCapacity(u, client, 1, size) {
		return outcome{}, errFull
	}
	if err := ex.core.Storage.AllowStore(ctx, h.group(), m.conn, int(size)); err != nil {
		return outcome{}, err
	}
	if err := ex.store.commit(ctx, s); err != nil {
		return outcome{}, err
	}
	return outcome{x: x, verdict: Changed, payload: m.payload}, nil
}

// faultOfID refuses an id whose time is too far from now.
var faultOfID = &fault{code: codeInvalidRequestID, message: "the time in the request id is too far from now"}

// checkRates checks the rate limits for new exchanges, and returns the device's counters.
func (ex *exchanges) checkRates(ctx context.Context, h deviceKeys, m command, client *clientRecord) (usage, error) {
	now, lim := ex.core.Now(), ex.limits.Load()
	u, err := ex.store.loadUsage(ctx, h)
	if err != nil {
		return usage{}, err
	}
	ofClient, ofDevice := client.usage, u
	if wait := ofClient.begin(now, lim.ClientExchangesPerMinute); wait > 0 {
		return usage{}, &fault{codeRateLimited, "the client created too many new exchanges", wait}
	}
	wait := ofDevice.begin(now, lim.DeviceExchangesPerMinute)
	if p := m.pairing; p != nil && !ofDevice.Pairings.take(p.Address, p.Network, lim.DeviceExchangesPerMinute) {
		wait = ofDevice.Began.Left(now)
	}
	if wait > 0 {
		return usage{}, &fault{codeRateLimited, "the device was sent too many new exchanges", wait}
	}
	return u, nil
}

// markUsed records the id of a completion that has no request, so that no exchange begins with it later.
// An id that is too old needs no record, and one far in the future is refused.
func (ex *exchanges) markUsed(ctx context.Context, h deviceKeys, m command, client *clientRecord, holds []table.Op) (outcome, error) {
	switch now := ex.core.Now(); {
	case timeOf(m.Request).Before(now.Add(-maxAge)):
		return outcome{verdict: Repeated}, nil
	case timeOf(m.Request).After(now.Add(maxAge)):
		return outcome{}, faultOfID
	}
	counting := client
	if counting == nil {
		counting = &clientRecord{ID: m.Client}
	}
	u, err := ex.checkRates(ctx, h, m, counting)
	if err != nil {
		return outcome{}, err
	}
	x := &record{ID: m.Request, Client: m.Client, ClientFrame: m.frame}
	if m.pairing != nil {
		x.Address, x.Network = m.pairing.Address, m.pairing.Network
	}
	s := &step{deviceKeys: h, after: x, client: client, begins: &u, fence: m.fence, attempt: holds}
	if err := ex.store.commit(ctx, s); err != nil {
		return outcome{}, err
	}
	return outcome{verdict: Repeated}, nil
}

// atCapacity reports whether more exchanges or bytes would exceed a limit of the device or client.
func (ex *exchanges) atCapacity(u usage, client *clientRecord, open, bytes int64) bool {
	lim := ex.limits.Load()
	return over(u.Open, open, lim.DeviceOpenExchanges) || over(u.Bytes, bytes, lim.DeviceStoredBytes) || client != nil &&
		(over(client.Open, open, lim.ClientOpenExchanges) || over(client.Bytes, bytes, lim.ClientStoredBytes))
}

// over reports whether more does not fit below a limit; 0 is no limit.
func over(have, more, limit int64) bool { return limit > 0 && more > 0 && have+more > limit }

// endExchanges expires a client's open exchanges, deletes their payloads and returns their number. If it
// is interrupted, those of a revoked client expire on read, see record.age.
func (ex *exchanges) endExchanges(ctx context.Context, h deviceKeys, client string) (n int, _ error) {
	entries, err := ex.store.listOpen(ctx, h)
	if err != nil {
		return 0, err
	}
	for _, e := range entries {
		if e.client != client {
			continue
		}
		m := command{scope: scope{Client: client, Request: e.id}, event: End}
		if _, err := ex.apply(ctx, h, m); err != nil {
			return n, err
		}
		n++
	}
	return n, nil
}
