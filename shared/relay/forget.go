package relay

import (
	"context"
	"fmt"
	"time"

	"blindpost/shared/push"
)

// forgetTokenAfter is longer than a removal takes, and a push that has begun before it.
const forgetTokenAfter = 5 * time.Minute

// ForgetTokens is called before members are removed: it has the push service forget their
// tokens, if it keeps any, as SNS does. The job looks whether the member was removed, so a
// crash in between does no harm. A removal does not wait for a queue that fails.
//
// Only functions push through such a service, and those that remove members do not know
// whether one is set up.
func (r *Relay) ForgetTokens(ctx context.Context, ms ...*Member) {
	if !r.distributed {
		return
	}
	for _, m := range ms {
		if m.Token == "" || push.IsSubscription(m.Token) {
			continue
		}
		b := jobBody{Group: m.Group, Member: m.Key, Token: m.Token, Platform: push.Platform(m.Platform)}
		if err := r.sendJobAt(ctx, jobForget, "", b, r.now().Add(forgetTokenAfter)); err != nil {
			r.log.ErrorContext(ctx, "what the push service keeps about a removed member stays there", "error", err)
		}
	}
}

// forgetAtService deletes what the push service keeps about a token, unless the member has
// it after all: it was not removed, or has paired again.
func (r *Relay) forgetAtService(ctx context.Context, b jobBody) error {
	f, ok := r.pusher.(push.Forgetter)
	if !ok {
		return nil
	}
	m, err := r.GetMember(ctx, b.Group, b.Member)
	if err != nil || m != nil && m.Token == b.Token {
		return err
	}
	if err := f.Forget(ctx, b.Platform, b.Token); err != nil {
		return fmt.Errorf("failed to have a push token forgotten: %w", err)
	}
	return nil
}
