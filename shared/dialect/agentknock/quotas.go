package agentknock

import (
	"context"
	"errors"
	"fmt"

	"blindpost/shared/relay/core"
	"blindpost/shared/relay/quota"
	"blindpost/shared/settings"
)

// This file applies the quotas that the operator has set for a device. They come on top of the protocol's Limits.
//
// Any client that knows the address of a device can begin a pairing, and must not use up the quota
// of the device. So a pairing counts neither as a member nor as a connection, its messages do not
// count against the daily quota, and it may store data only while the device uses less than half of
// its stored bytes.

// admittedAsItself tells Quotas.Of that a device was admitted under its own id.
const admittedAsItself = ""

// checkClientQuota returns a *quota.Error if a device may enrol no further client.
func (st *store) checkClientQuota(ctx context.Context, keys deviceKeys) error {
	q, err := st.deps.Quotas.Of(ctx, keys.group(), admittedAsItself)
	if err != nil || q.Members == 0 {
		return err
	}
	clients, err := st.enrolledClients(ctx, keys)
	if err == nil && int64(len(clients)) >= q.Members {
		return st.deps.Quotas.Exceeded(q.Group, settings.QuotaMembers)
	}
	return err
}

// quotaFault is the error frame for a refusal by a quota.
func quotaFault(over *quota.Error) *fault {
	if over.After > 0 {
		return &fault{code: codeRateLimited, message: over.Error(), retryAfter: over.After}
	}
	return &fault{code: codeCapacityExceeded, message: over.Error(), retryAfter: capacityRetry}
}

// errStoredQuota is errFull for the quota on stored bytes.
var errStoredQuota = fmt.Errorf("by a quota: %w", errFull)

// quotaFor returns the device's quota as it applies to the message that a step stores. A zero field is no limit.
func (st *store) quotaFor(ctx context.Context, s *step) (core.Quota, error) {
	q, err := st.deps.Quotas.Of(ctx, s.group(), admittedAsItself)
	if err != nil || !s.isPairing() {
		return q, err
	}
	q.Messages = 0
	q.Bytes = 0
	if s.kind != response { // the response comes from the device itself, which may use its whole quota
		q.Stored -= q.Stored / 2 // rounds up, because 0 would be no limit
	}
	return q, nil
}

// checkQuota checks the message that a step stores against s.quota. The daily quota refuses only
// requests, so that an exchange that has begun can end.
func (st *store) checkQuota(ctx context.Context, s *step) error {
	if s.kind == request {
		err := st.deps.Quotas.AllowMessage(ctx, s.quota, len(s.payload))
		if over, ok := errors.AsType[*quota.Error](err); ok {
			return quotaFault(over)
		}
		if err != nil {
			return err
		}
	}
	if s.quota.Stored == 0 {
		return nil
	}
	u, err := st.loadUsage(ctx, s.deviceKeys)
	if _, bytes := s.growth(); err == nil && exceeds(u.Bytes, bytes, s.quota.Stored) {
		return errStoredQuota
	}
	return err
}
