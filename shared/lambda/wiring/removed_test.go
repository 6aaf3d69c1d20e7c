package wiring_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"blindpost/shared/dialect/skald"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// A deployment leaves the connections open, so the sweeper has to close that of an id which the new setting lacks.
func TestTheSweeperClosesAnIDThatHasLeftTheSettingAdmitted(t *testing.T) {
	key := newIdentity("agent")
	id := skald.Group(key.Namespace())
	h := openOrdered(t, false, "BLINDPOST_ADMISSION=ask")
	write := func(op table.Op) {
		t.Helper()
		if _, err := h.Table.Write(t.Context(), op); err != nil {
			t.Fatal(err)
		}
	}
	// The stack has one set of settings. So the agent connects by an admission that then goes, and the roster is as the
	// previous deployment has left it.
	admission := table.Key{Partition: "door", Sort: id}
	write(table.Op{Action: table.Put, Key: admission})
	agent := h.agent(key)
	write(table.Op{Action: table.Delete, Key: admission})
	write(table.Op{Action: table.Put, Key: table.Key{Partition: core.HeartbeatKey.Partition, Sort: "listed/" + id}})

	h.sweepAfter(time.Minute)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	if _, _, err := agent.ws.Read(ctx); err == nil || ctx.Err() != nil {
		t.Errorf("Read = %v, want the connection closed", err)
	}
	if !h.hasMemberWith(key.Namespace(), "lst") || strings.Contains(string(h.log.Bytes()), "can still connect") {
		t.Error("the namespace is not marked, or the log says that it can still connect")
	}
}
