package relay

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"blindpost/shared/settings"
	"blindpost/shared/table"
)

// Doors decide who may begin something: a group, or with Aelos a connection, because nothing is kept
// of its groups. Whoever has a group stays in. A refusal costs one read and no write; with
// many processes see also asking.go.

// AdmitRetry is how long who is refused at a door is asked to wait, where the protocol can say so.
const AdmitRetry = time.Minute

// MayBegin reports whether somebody may begin something, and if not, notes that they have asked. from
// is their network address, if it is known.
func (r *Relay) MayBegin(ctx context.Context, id string, from netip.Addr) (bool, error) {
	a := r.Limits().Admission
	dialect, _, _ := strings.Cut(id, "/")
	mode := a.ModeOf(dialect)
	if mode == settings.AdmissionOpen || a.names(id) {
		return true, nil
	}
	_, admitted, err := r.Find(ctx, doorKey(id), "who was admitted")
	if err != nil || admitted {
		return admitted, err
	}
	r.observe.Refused(dialect, "not_admitted")
	if r.asking.note(id, addressText(from), r.now(), mode == settings.AdmissionAsk) {
		r.log.InfoContext(ctx, "somebody new was refused: `blindpost admin admit` lets them in", "id", ShortGroup(id))
		if r.distributed && mode == settings.AdmissionAsk {
			r.keepAsking(ctx, id, addressText(from))
		}
	}
	return false, nil
}

func addressText(ip netip.Addr) string {
	if !ip.IsValid() {
		return ""
	}
	return ip.String()
}

// Admit lets somebody begin, from now on. label is the operator's name for them.
func (r *Relay) Admit(ctx context.Context, id, label string) error {
	_, err := r.table.Write(ctx, table.Op{
		Action: table.Put, Key: doorKey(id),
		Set: table.Attrs{attrLabel: table.String(label), attrAdmitted: table.Number(r.now().UnixMilli())},
	})
	if err != nil {
		return fmt.Errorf("failed to admit: %w", err)
	}
	return r.forgetAsking(ctx, id)
}

// Unadmit takes an Admit back. What has begun stays.
func (r *Relay) Unadmit(ctx context.Context, id string) (bool, error) {
	old, err := r.table.Write(ctx, table.Op{Action: table.Delete, Key: doorKey(id)})
	if err != nil {
		return false, fmt.Errorf("failed to take an admission back: %w", err)
	}
	return old.Attrs != nil, nil
}

// Label is the operator's name for an id, "" without one.
func (r *Relay) Label(ctx context.Context, id string) (string, error) {
	it, _, err := r.Find(ctx, doorKey(id), "who was admitted")
	return it.Attrs[attrLabel].Str(), err
}
