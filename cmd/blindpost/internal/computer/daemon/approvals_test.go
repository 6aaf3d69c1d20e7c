package daemon

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"blindpost/internal/inbox"
	"blindpost/shared/client/skald"
)

func TestATimeoutNamesThePhonesThatHaveApproved(t *testing.T) {
	s := &server{config: config{Names: map[skald.PublicKey]string{{1}: "ann"}}}
	timedOut := fmt.Errorf("%w: %w", inbox.ErrUnanswered, context.DeadlineExceeded)
	err := s.askFailure(timedOut, []inbox.Key{{1}}, 2)
	if !errors.Is(err, ErrTimeout) || err.Error() != "only 1 of 2 approvals in time, on ann" {
		t.Errorf("%v; a timeout: %v", err, errors.Is(err, ErrTimeout))
	}
}
