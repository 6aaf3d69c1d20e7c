package standalone

import (
	"testing"

	"blindpost/shared/relay"
	"blindpost/shared/table"
)

// A stack with the spending brake has this item before anybody has used it, and has to be a valid target all the same.
func TestStateOfTheBrakeDoesNotMove(t *testing.T) {
	if moves(table.Key{Partition: relay.HeartbeatKey.Partition, Sort: "brake"}) {
		t.Error("moves(brake item) = true, want false")
	}
}
