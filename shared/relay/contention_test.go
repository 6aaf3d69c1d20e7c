package relay_test

import (
	"testing"
	"testing/synctest"
	"time"

	"blindpost/shared/relay"
	"blindpost/shared/table"
)

// For one second, every write to the recipient's item fails with a conflict. The sender must back off, so that
// it has attempts left afterwards and the message is delivered.
func TestSenderBacksOffAfterConflicts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := begin(t, distributed)
		agent, phone := s.bothOnline()
		began := time.Now()
		s.table.Before = func(step relay.Step) error {
			if !writes(memberItem(1))(step) || time.Since(began) > time.Second {
				return nil
			}
			time.Sleep(10 * time.Millisecond) // the way to the table
			return table.ErrCondition
		}
		s.sendStored(agent, 1, "one")
		wantReceived(t, phone, "one")
	})
}
