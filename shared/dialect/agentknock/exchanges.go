package agentknock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"blindpost/internal/util/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/relay/trail"
	"blindpost/shared/table"
)

// This file applies a command: it reads the exchange, has decide.go compute the change, and commits it as a step. If another
// handler has written in between, it starts again. It also creates exchanges.

// exchanges applies commands to exchanges, within the limits of their client and device.
type exchanges struct {
	deps   *deps
	limits *atomic.Pointer[Limits]
	store  *store
	outbox *outbox
}

// apply applies a command, and retries on conflict. A refused command returns a *fault.
func (ex *exchanges) apply(ctx context.Context, keys deviceKeys, cmd command) (outcome, error) {
	out, err := ex.applyOrRefuse(ctx, keys, cmd)
	if refused, ok := errors.AsType[*fault](err); ok && cmd.isMessage() {
		ex.deps.Trail.Add(ctx, keys.trace(cmd.scope, trail.Refused, refused.code, len(cmd.payload)))
	}
	return out, err
}

// applyOrRefuse repeats tryApply until it has no conflict, and turns a limit that is reached into a *fault.
func (ex *exchanges) applyOrRefuse(ctx context.Context, keys deviceKeys, cmd command) (outcome, error) {
	countersAccurate := false
	for n := range ex.deps.attempts(ctx) {
		out, err := ex.tryApply(ctx, keys, cmd)
		cmd.clientRead = false // a further try reads the client again, because it may be what has changed
		// Conflicts that keep coming may be caused by a missing payload, which no retry mends; see expireIfPayloadMissing.
		cmd.checkPayloads = n > 2
		if errors.Is(err, errFull) && !countersAccurate {
			// The counters still include exchanges that have ended since the last recount. Refuse
			// only once they are known to be accurate.
			countersAccurate, err = ex.store.recount(ctx, keys, cmd.Client)
			if err == nil {
				continue
			}
		}
		if sometimes.True(errors.Is(err, table.ErrCondition), "agentknock: another handler wrote the exchange") {
			countersAccurate = false // the other handler may have ended an exchange, and so have made room
			continue
		}
		return out, ex.capacityFault(keys, err)
	}
	return outcome{}, fmt.Errorf("update an exchange of device %s: %w", short(keys.device), table.ErrBusy)
}

// tryApply tries once to read the exchange, apply the command and write the result. It returns
// table.ErrCondition if the caller must try again.
func (ex *exchanges) tryApply(ctx context.Context, keys deviceKeys, cmd command) (outcome, error) {
	client, x, err := ex.load(ctx, keys, cmd)
	if err != nil {
		return outcome{}, err
	}
	var checks []table.Op
	if cmd.pairing != nil {
		if checks, err = ex.checkAttempt(ctx, keys, cmd, client); err != nil {
			return outcome{}, err
		}
	}
	switch {
	case x == nil || x.isPlaceholder():
		cmd.placeholder = x
		return ex.applyToUnknown(ctx, keys, cmd, client, checks)
	case x.Client != cmd.Client:
		return otherClientsExchange(cmd)
	case x.Live() && client == nil:
		// Between our two reads another handler has stored the first request of a pairing, which creates both the client
		// and the exchange. If we went on without the client, its counters would miss what this command stores.
		return outcome{}, table.ErrCondition
	}
	return ex.applyToExisting(ctx, keys, cmd, client, x)
}

// load returns the client of a command, and the record under its exchange's key. Either may be nil.
func (ex *exchanges) load(ctx context.Context, keys deviceKeys, cmd command) (client *clientRecord, x *exchangeRecord, err error) {
	client = cmd.client
	if !cmd.clientRead {
		if client, err = ex.store.loadClient(ctx, keys, cmd.Client); err != nil {
			return nil, nil, err
		}
	}
	x, err = ex.store.loadExchange(ctx, keys, cmd.Request, client.isRevoked())
	if err == nil && x != nil && cmd.checkPayloads {
		err = ex.store.expireIfPayloadMissing(ctx, keys, x)
	}
	return client, x, err
}

// applyToUnknown applies a command whose exchange does not exist. checks are those of checkAttempt.
func (ex *exchanges) applyToUnknown(ctx context.Context, keys deviceKeys, cmd command, client *clientRecord, checks []table.Op) (outcome, error) {
	switch {
	case cmd.isClientResume():
		// The client is told "inactive" and gives up. On Lambda its request may still be on its way, and must not begin
		// an exchange then; see placeholder.go.
		return outcome{verdict: Dead}, ex.writePlaceholder(ctx, keys, cmd)
	case cmd.is(RequestSent) && cmd.placeholder.blocks(cmd): // a resume has overtaken it, and was told "inactive"
		return outcome{verdict: Dead}, nil
	case cmd.is(RequestSent):
		return ex.begin(ctx, keys, cmd, client, checks)
	case cmd.is(CompletionSent):
		return ex.recordUsedID(ctx, keys, cmd, client, checks)
	}
	return outcome{verdict: verdictOfUnknown(cmd)}, nil
}

// applyToExisting applies a command to the exchange x, and writes the result if it differs and there is room for it.
func (ex *exchanges) applyToExisting(ctx context.Context, keys deviceKeys, cmd command, client *clientRecord, x *exchangeRecord) (outcome, error) {
	cmd, err := ex.dropClosedConn(ctx, cmd, x)
	if err != nil {
		return outcome{}, err
	}
	out, s := ex.decide(cmd, x)
	if s == nil {
		return out, nil
	}
	s.deviceKeys = keys
	s.client = client
	if _, bytes := s.growth(); bytes > 0 {
		u, err := ex.store.loadUsage(ctx, keys)
		if err != nil {
			return outcome{}, err
		}
		if err := ex.ensureRoom(ctx, s, u, cmd.conn); err != nil {
			return outcome{}, err
		}
	}
	if err := ex.store.commit(ctx, s); err != nil {
		return outcome{}, err
	}
	return out, nil
}

// dropClosedConn returns the command without its connection, if that is older than the exchange's newest one and is gone.
//
// A client sends a frame, loses its connection and goes on with a new one, and the old frame is handled last. Associating
// its dead connection could push the one that the client uses out of exchangeRecord.Conns.
func (ex *exchanges) dropClosedConn(ctx context.Context, cmd command, x *exchangeRecord) (command, error) {
	if !cmd.offersConn() || slices.Contains(x.Conns, cmd.conn) || !cmd.connAt.Before(x.ConnAt) {
		return cmd, nil
	}
	_, err := ex.deps.Front.Stat(ctx, cmd.conn)
	if errors.Is(err, gateway.ErrGone) {
		ex.deps.Runtime.EndLost(ctx, name, cmd.conn) // closes it: if the front is wrong, the client would wait on it for ever
		cmd.conn = ""
		err = nil
	}
	return cmd, err
}

// begin accepts the first request of an exchange. In a pairing it also creates the client.
func (ex *exchanges) begin(ctx context.Context, keys deviceKeys, cmd command, client *clientRecord, checks []table.Op) (outcome, error) {
	if client == nil && cmd.pairing != nil {
		client = cmd.pairing.client(cmd.Client)
	}
	if client == nil || (client.State != stateActive && client.State != statePending) {
		return outcome{}, &fault{code: codeClientInactive, message: "the client is not active"}
	}
	if !isFreshID(cmd.Request, ex.deps.Now()) {
		return outcome{}, invalidIDFault
	}
	u, err := ex.checkRates(ctx, keys, cmd, client)
	if err != nil {
		return outcome{}, err
	}
	size := int64(len(cmd.payload))
	now := ex.deps.Now()
	x := &exchangeRecord{
		Exchange: Begun(), ID: cmd.Request, Client: cmd.Client,
		Seq: u.Seq + 1, Sizes: map[kind]int64{request: size},
		Conns: []gateway.Conn{cmd.conn}, ConnAt: cmd.connAt, ClientFrame: cmd.frameID, Deadline: now.Add(ex.limits.Load().ExchangeTTL),
	}
	s := &step{deviceKeys: keys, after: x, client: client, usageAtBegin: &u, placeholder: cmd.placeholder, pairingChecks: checks, kind: request, payload: cmd.payload}
	if cmd.pairing != nil {
		x.Address = cmd.pairing.Address
		x.Network = cmd.pairing.Network
	}
	if err := ex.ensureRoom(ctx, s, u, cmd.conn); err != nil {
		return outcome{}, err
	}
	if err := ex.store.commit(ctx, s); err != nil {
		return outcome{}, err
	}
	return outcome{x: x, verdict: Changed, payload: cmd.payload}, nil
}

// invalidIDFault refuses an id whose time is too far from now.
var invalidIDFault = &fault{code: codeInvalidRequestID, message: "the time in the request id is too far from now"}

// recordUsedID handles a completion that has no request. A client that aborts can have its completion handled before its
// request, and that request must not begin an exchange. So the id is stored as a void exchange. An id that is too old
// needs no record, and one far in the future is refused.
func (ex *exchanges) recordUsedID(ctx context.Context, keys deviceKeys, cmd command, client *clientRecord, checks []table.Op) (outcome, error) {
	switch now := ex.deps.Now(); {
	case timeOf(cmd.Request).Before(now.Add(-maxAge)):
		return outcome{verdict: Repeated}, nil
	case timeOf(cmd.Request).After(now.Add(maxAge)): // not maxAhead: an id that is too far ahead now becomes valid later
		return outcome{}, invalidIDFault
	}
	chargedClient := client
	if chargedClient == nil { // a pairing whose request has not come; only the rates of the device apply
		chargedClient = &clientRecord{ID: cmd.Client}
	}
	u, err := ex.checkRates(ctx, keys, cmd, chargedClient)
	if err != nil {
		return outcome{}, err
	}
	x := &exchangeRecord{ID: cmd.Request, Client: cmd.Client, ClientFrame: cmd.frameID}
	if cmd.pairing != nil {
		x.Address = cmd.pairing.Address
		x.Network = cmd.pairing.Network
	}
	s := &step{deviceKeys: keys, after: x, client: client, usageAtBegin: &u, placeholder: cmd.placeholder, pairingChecks: checks}
	if err := ex.store.commit(ctx, s); err != nil {
		return outcome{}, err
	}
	return outcome{verdict: Repeated}, nil
}

// endExchanges expires a client's open exchanges, deletes their payloads and returns their number. If it
// is interrupted, those of a revoked client expire on read, see record.applyExpiry.
func (ex *exchanges) endExchanges(ctx context.Context, keys deviceKeys, client string) (n int, _ error) {
	entries, err := ex.store.listOpen(ctx, keys)
	if err != nil {
		return 0, err
	}
	for _, e := range entries {
		if e.client != client {
			continue
		}
		cmd := command{Client: client, Request: e.id, event: End}
		if _, err := ex.apply(ctx, keys, cmd); err != nil {
			return n, err
		}
		n++
	}
	return n, nil
}
