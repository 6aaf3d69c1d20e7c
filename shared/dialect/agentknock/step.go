package agentknock

import (
	"context"
	"fmt"

	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// This file writes a change of an exchange in one transaction. step_counters.go adds the usage counters to it, and
// step_trail.go reports it to the delivery log.

// step is one change of an exchange, to be written together with its payloads, index entry and usage counters.
type step struct {
	deviceKeys
	before, after *exchangeRecord // before is nil for a new exchange
	client        *clientRecord   // nil if there is none, or if the step does not concern it
	placeholder   *exchangeRecord // what a new exchange replaces, or nil; see placeholder.go
	// usageAtBegin are the counters of the device as they were read, if the exchange is new.
	usageAtBegin *usage
	// usageBeforeMakeRoom holds the device's counters from before makeRoom found room for a pairing, and is nil in
	// other steps. The write requires that they are unchanged; see deviceCounterOp.
	usageBeforeMakeRoom *usage
	// pairingChecks holds the conditions that the pairing attempt is still valid, for a step that creates
	// the client.
	pairingChecks []table.Op
	// kind and payload are those of the accepted message; payload is nil if there is none.
	kind    kind
	payload []byte
	// quota is that of the device, if there is a payload.
	quota core.Quota
}

func (s *step) isNew() bool         { return s.before == nil }
func (s *step) storesMessage() bool { return s.payload != nil }
func (s *step) isPairing() bool     { return s.after.isPairing() }

// growth returns how many open exchanges and stored bytes a step adds to the usage counters. Neither is ever
// negative: only store.recount lowers the counters.
func (s *step) growth() (open, bytes int64) {
	switch {
	case !s.after.Live():
		return 0, 0
	case s.isNew():
		return 1, s.after.bytes()
	}
	return 0, max(0, s.after.bytes()-s.before.bytes())
}

// commit writes a step in one transaction. table.ErrCondition reports a concurrent change.
func (st *store) commit(ctx context.Context, s *step) error {
	if s.storesMessage() {
		q, err := st.quotaFor(ctx, s)
		if err != nil {
			return err
		}
		s.quota = q
		if err := st.checkQuota(ctx, s); err != nil {
			return err
		}
	}
	ops := append(make([]table.Op, 0, 5), s.exchangeOp(st.limits.Load()))
	ops = s.appendOpenOp(ops)
	ops = s.appendPayloadOps(ops)
	ops = append(ops, st.counterOps(s)...)
	ops = append(ops, s.pairingChecks...)
	if err := st.deps.Table.Transact(ctx, ops); err != nil {
		return fmt.Errorf("write an exchange of device %s: %w", short(s.device), err)
	}
	st.traceStep(ctx, s)
	st.deps.Quotas.CountMessage(ctx, s.quota, len(s.payload))
	return nil
}

// exchangeOp writes the exchange, on condition that no other handler has written it since it was read.
func (s *step) exchangeOp(lim *Limits) table.Op {
	op := table.Op{
		Action: table.Put, Key: s.exchangeKey(s.after.ID), Set: s.after.attrs(), Expires: s.after.keepUntil(lim),
		Conds: []table.Cond{ifNoExchange(s.placeholder)},
	}
	if !s.isNew() {
		op.Conds = []table.Cond{table.IfEqual(exchangeVersion, table.Number(s.before.Version))}
	}
	return op
}

// appendOpenOp updates the exchange's entry in the index of live exchanges, or deletes it if the
// exchange has ended.
func (s *step) appendOpenOp(ops []table.Op) []table.Op {
	switch {
	case s.after.Live():
		return append(ops, table.Op{
			Action: table.Put, Key: s.openKey(s.after.Seq), Set: s.after.openAttrs(), Expires: s.after.Deadline,
		})
	case !s.isNew() && s.before.Seq != 0: // the record of a used id has no Seq, and never had an entry
		return append(ops, table.Op{Action: table.Delete, Key: s.openKey(s.before.Seq)})
	}
	return ops
}

// appendPayloadOps stores a new payload, extends the expiry of those that still wait, and deletes the
// others.
func (s *step) appendPayloadOps(ops []table.Op) []table.Op {
	for _, k := range kinds {
		keep := s.after.has(k)
		had := !s.isNew() && s.before.has(k)
		if !keep && !had {
			continue
		}
		key := s.payloadKey(s.after.ID, k)
		switch {
		case keep && s.storesMessage() && k == s.kind:
			ops = append(ops, table.Op{
				Action: table.Put, Key: key, Expires: s.after.Deadline,
				Set: table.Attrs{payloadBody: table.Bytes(s.payload)},
			})
		case keep && !s.before.Deadline.Equal(s.after.Deadline):
			ops = append(ops, table.Op{
				Action: table.Update, Key: key, Expires: s.after.Deadline,
				Conds: []table.Cond{table.IfExists()}, // or the update would create a payload item without a payload
			})
		case !keep:
			ops = append(ops, table.Op{Action: table.Delete, Key: key})
		}
	}
	return ops
}
