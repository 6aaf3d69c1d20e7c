package agentknock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"blindpost/shared/base/sometimes"
	"blindpost/shared/gateway"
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
