package admin

import (
	"testing"

	"blindpost/shared/relay/admin"
	"blindpost/shared/relay/admin/socket"
)

func TestPeerIsUnknownOnlyIfNothingNamesIt(t *testing.T) {
	r := startRelay(t, nil)
	id := skaldID("3fa9c2d1")
	r.group(id)
	entries := []admin.Trace{{From: "35ea90e2", To: "c320a372"}, {What: "dropped"}}
	for _, c := range []struct {
		id, peer             string
		isUnknown, isDeleted bool
	}{
		{id, "", false, false},
		{id, "Android", true, false},
		{id, "35ea90e2", false, false},
		{id, "35ea90e", true, false},
		{id, "C320A372FFFF", false, false},
		{id, "c320a373", true, false},
		{skaldID("dead"), "Android", true, true},
	} {
		call := adminCall{client: socket.NewClient(r.folder), request: admin.Request{Peer: c.peer}}
		got := call.lookUpPeers(t.Context(), c.id, entries)
		if got.isPeerUnknown != c.isUnknown || got.isDeleted != c.isDeleted || got.listErr != nil {
			t.Errorf("lookUpPeers = %+v, want %+v", got, c)
		}
	}
}

func TestDescribePeer(t *testing.T) {
	members := []admin.Peer{
		{ID: "device", Role: "device"},
		{ID: "01HXAAAA1", Role: "client"},
		{ID: "01HXAAAA2", Role: "client"},
		{ID: "01HXBBBB1", Role: "client"},
		{ID: "01HXBBBB2", Role: "pairing"},
	}
	for id, want := range map[string]string{
		"device":   "the phone (role device)",
		"01HXAAAA": "a computer (role client)",
		"01HXBBBB": "a computer (role client) or a member (role pairing)",
		"01HXCCCC": "not a member now",
	} {
		if got := describePeer("agentknock", id, members); got != want {
			t.Errorf("describePeer(%s) = %q, want %q", id, got, want)
		}
	}
}
