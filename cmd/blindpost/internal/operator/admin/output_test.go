package admin

import (
	"strings"
	"testing"
	"time"

	"blindpost/shared/relay/admin"
)

func TestListAndShowTellOfTheComputerItself(t *testing.T) {
	died := time.Now().Add(-3 * time.Hour)
	until := time.Date(2030, 1, 1, 14, 7, 20, 0, time.UTC)
	connected := admin.Totals{Connections: 1}
	device := admin.Group{ID: "skald/a", Peers: 2, Totals: connected, Who: []admin.Peer{
		{ID: "computer", Role: "agent", Seen: &died, ShutOutUntil: &until},
		{ID: "phone", Role: "client", Totals: connected},
	}}
	watchedBoat := admin.Group{ID: "aelos/b", Peers: 1, Totals: connected, Who: []admin.Peer{{Role: "viewer", Totals: connected}}}
	unwatchedBoat := admin.Group{ID: "aelos/c"}

	var out strings.Builder
	call := adminCall{Stdout: &out}
	must(t, printGroups(call, []admin.Group{device, watchedBoat, unwatchedBoat}))
	must(t, printGroup(call, device))
	for _, want := range []string{
		"skald/a 2 away for 3h, shut out until 14:08 UTC", "aelos/b 1 away", "aelos/c 0 away",
		"computer agent - away for 3h, shut out until 14:08 UTC", "phone client - connected -",
	} {
		if !strings.Contains(strings.Join(strings.Fields(out.String()), " "), want) {
			t.Errorf("list and show print\n%swant %q in it", &out, want)
		}
	}
}
