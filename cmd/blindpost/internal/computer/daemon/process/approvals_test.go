package process

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/internal/app/inbox"
	"blindpost/shared/client/skald"
)

func TestATimeoutNamesThePhonesThatHaveApproved(t *testing.T) {
	s := &server{config: statefile.Config{Names: map[skald.PublicKey]string{{1}: "ann"}}}
	timedOut := fmt.Errorf("%w: %w", inbox.ErrUnanswered, context.DeadlineExceeded)
	err := s.askFailure(timedOut, []inbox.Key{{1}}, 2)
	if !errors.Is(err, ipc.ErrTimeout) || err.Error() != "only ann said yes in time, and 2 phones must" || !slices.Equal(s.failure(err).Approvers, []string{"ann"}) {
		t.Errorf("askFailure = %v (timeout: %v), want a timeout that names ann as the only approver", err, errors.Is(err, ipc.ErrTimeout))
	}
}
