package daemon

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"blindpost/internal/app/inbox"
	"blindpost/shared/client/skald"
)

func TestATimeoutNamesThePhonesThatHaveApproved(t *testing.T) {
	s := &server{config: config{Names: map[skald.PublicKey]string{{1}: "ann"}}}
	timedOut := fmt.Errorf("%w: %w", inbox.ErrUnanswered, context.DeadlineExceeded)
	err := s.askFailure(timedOut, []inbox.Key{{1}}, 2)
	if !errors.Is(err, ErrTimeout) || err.Error() != "only ann said yes in time, and 2 phones must" || !slices.Equal(failure(err).Approvers, []string{"ann"}) {
		t.Errorf("askFailure = %v (timeout: %v), want a timeout that names ann as the only approver", err, errors.Is(err, ErrTimeout))
	}
}
