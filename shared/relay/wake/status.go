package wake

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"blindpost/internal/util/sometimes"
	"blindpost/shared/push"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// This file keeps the push status of a member: whether it has a token and a provider, and how the last attempt
// ended. The protocol reports it to senders, so that they learn of a phone that cannot be woken. Only failures and
// the recovery from one are written to the member item.

// failureRecord is the value of core.AttrPushFailure. It applies only to the token that matches
// tokenHash, so a new token resets the state without a write, and a dead subscription is recognised
// when it is offered again.
type failureRecord struct {
	core.PushStatus
	tokenHash string
}

func hashToken(token string) string {
	sum := sha256.Sum256([]byte(token))
	return base64.RawURLEncoding.EncodeToString(sum[:12])
}

func (r failureRecord) value() table.Value {
	return table.String(fmt.Sprintf("%d %d %s %s", r.State, r.FailedAt.UnixMilli(), r.tokenHash, r.Reason))
}

// failureOf returns the zero record if a member has none.
func failureOf(m *core.Member) failureRecord {
	record := m.Kept(core.AttrPushFailure).Str()
	if record == "" {
		return failureRecord{} // the usual case, which follows each push, allocates nothing
	}
	fields := strings.SplitN(record, " ", 4)
	if len(fields) < 4 {
		return failureRecord{}
	}
	state, _ := strconv.ParseUint(fields[0], 10, 8)
	at, _ := strconv.ParseInt(fields[1], 10, 64)
	return failureRecord{core.PushStatus{State: core.PushState(state), FailedAt: time.UnixMilli(at), Reason: fields[3]}, fields[2]}
}

// DeadSubscription reports whether a push service has declared a subscription of a member dead, and why.
// A browser goes on offering such a subscription. The tokens of native apps can become valid again.
func DeadSubscription(m *core.Member, token string) (reason string, dead bool) {
	r := failureOf(m)
	return r.Reason, r.State == core.PushGone && push.IsSubscription(token) && r.tokenHash == hashToken(token)
}

// KeepStatus copies the push status of an earlier member into the operation that recreates it.
func KeepStatus(create table.Op, earlier *core.Member) {
	if v := earlier.Kept(core.AttrPushFailure); v.Kind() != 0 {
		create.Set[core.AttrPushFailure] = v
	}
}

// Status says whether a member can be pushed to. It does not read the table.
func (w *Waker) Status(m *core.Member) core.PushStatus { return statusOf(m, w.hasProvider(m)) }

// statusOf derives the status from the member's token and the last failure of that token.
func statusOf(m *core.Member, hasProvider bool) core.PushStatus {
	r := failureOf(m)
	if m.Token == "" {
		if r.State == core.PushGone {
			return r.PushStatus
		}
		return core.PushStatus{State: core.PushNoToken}
	}
	s := core.PushStatus{State: core.PushReady}
	if r.tokenHash != "" && r.tokenHash == hashToken(m.Token) {
		s = r.PushStatus
		if s.State == core.PushGone {
			s.State = core.PushReady // the phone has registered the token again
		}
	}
	if !hasProvider {
		s.State = core.PushNoProvider
	}
	return s
}

// hasProvider reports whether the relay is set up to push to the member's token.
func (w *Waker) hasProvider(m *core.Member) bool {
	if push.IsSubscription(m.Token) {
		return w.web != nil && w.web.CheckSubscription(m.Token) == nil
	}
	senders, ok := w.sender.(push.PlatformSet)
	return !ok || senders.Has(push.Platform(m.Platform))
}

// statusAfter returns the status that follows s after a push attempt that returned err.
func (w *Waker) statusAfter(s core.PushStatus, err error) core.PushStatus {
	if err == nil {
		s.State = core.PushReady
		return s
	}
	s = core.PushStatus{State: core.PushFailing, FailedAt: w.env.Now(), Reason: "the relay has failed; its log says why"}
	switch {
	case errors.Is(err, push.ErrTokenGone):
		s.State = core.PushGone
		s.Reason = push.ErrTokenGone.Error()
	case errors.Is(err, push.ErrNotConfigured):
		s.State = core.PushNoProvider
		s.Reason = push.ErrNotConfigured.Error()
	}
	if f, ok := errors.AsType[*push.Failure](err); ok {
		s.Reason = f.Reason
	}
	return s
}

// These are the values of the argument online, which is passed on in the report and is not stored. A job pushes because
// the member is not known to answer, and PushNow because the member has asked for it.
const (
	memberUnreachable = false
	memberOnline      = true
)

// recordOutcome saves and reports the outcome of a push attempt. online is as for [core.Features.ReportPush]. It returns
// an error only if a dead token could not be deleted. An error makes the job run again, and in the other cases a
// second push would be worse than an outdated status.
func (w *Waker) recordOutcome(ctx context.Context, m *core.Member, online bool, outcome error) error {
	hasProvider := outcome == nil || w.hasProvider(m) // avoids parsing the subscription again after a success
	before := statusOf(m, hasProvider)
	// A missing provider is not saved, because that state is derived from the settings and changes with them.
	after := before
	if hasProvider {
		after = w.statusAfter(before, outcome)
	}
	changed := after.State != before.State || after.Reason != before.Reason
	gone := after.State == core.PushGone
	// A dead token is always deleted. Any other change is worth a write only if the protocol reports it.
	if gone || (changed && w.protocols.Of(m.Group).ReportPush != nil) {
		current, err := w.saveStatus(ctx, m, after)
		switch {
		case err != nil && gone:
			return err
		case err != nil:
			w.env.Log.WarnContext(ctx, "failed to record the outcome of a push", "error", err)
		case !current:
			// The phone has replaced its token during the attempt, or another job has deleted it. This outcome is
			// about the old token, and reporting it could tell the sender that a working phone cannot be woken.
			w.reportCurrent(ctx, m, online)
			return nil
		}
	}
	w.report(ctx, m, online, after)
	return nil
}

// saveStatus writes the status of a member's token, and deletes a token that is gone. It reports
// false if the member no longer has that token.
func (w *Waker) saveStatus(ctx context.Context, m *core.Member, s core.PushStatus) (bool, error) {
	record := failureRecord{s, hashToken(m.Token)}
	op := m.WriteOp(table.Attrs{core.AttrPushFailure: record.value()}, table.IfEqual(core.AttrToken, table.String(m.Token)))
	if s.State == core.PushGone {
		op.Remove = []string{core.AttrToken}
	}
	_, err := w.env.Table.Write(ctx, op)
	if sometimes.True(errors.Is(err, table.ErrCondition), "relay: a refused token was replaced") {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("record the push status of %s: %w", m.Name(), err)
	}
	return true, nil
}

// reportCurrent reports on a member whose token was replaced or deleted during an attempt.
func (w *Waker) reportCurrent(ctx context.Context, m *core.Member, online bool) {
	if latest, err := w.members.Get(ctx, m.Group, m.Key); err == nil && latest != nil {
		w.report(ctx, latest, online, w.Status(latest))
	}
}

// report passes a status to the protocol, if that wants it. A report that fails is not repeated.
func (w *Waker) report(ctx context.Context, m *core.Member, online bool, s core.PushStatus) {
	report := w.protocols.Of(m.Group).ReportPush
	if report == nil {
		return
	}
	if err := report(ctx, m, online, s); err != nil {
		w.env.Log.DebugContext(ctx, "failed to report a push", "error", err)
	}
}
