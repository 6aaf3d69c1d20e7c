package aelos

import (
	"testing"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/relay"
	"blindpost/shared/table"
)

// A connection record expires while the clock is ahead, so the token expiry job finds no record.
// The job must still close the connection, without waiting for its next frame.
func TestExpiryOfAConnectionWithoutARecord(t *testing.T) {
	runScenario(t, func(w *world) {
		boat := w.boat(2)
		v := w.viewer(2)
		boat.got()
		v.got()
		record := table.Key{Partition: relay.ConnPartition + string(v.id), Sort: "c"}
		if _, err := w.table.Write(t.Context(), table.Op{Action: table.Delete, Key: record, Conds: []table.Cond{table.IfExists()}}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Hour + 2*time.Second)
		v.wantClosed(gateway.CloseInternal)
		boat.wantOpen()
	}, functions)
}
