package admin

import (
	"strings"
	"testing"

	"blindpost/shared/relay/admin"
)

func TestShowPrintsTheWill(t *testing.T) {
	for want, will := range map[string]*admin.Will{
		"skald/a\nPEER": nil,
		"skald/a\nLast will: after 10m without a connection, not fired\nPEER": {AfterSeconds: 600},
		"skald/a\nLast will: after 3d without a connection, fired\nPEER":      {AfterSeconds: 3 * 86400, Fired: true},
	} {
		var out strings.Builder
		must(t, printGroup(adminCall{Stdout: &out}, admin.Group{ID: "skald/a", Peers: 1, Will: will}))
		if !strings.HasPrefix(out.String(), want) {
			t.Errorf("show prints %q, want it to begin with %q", &out, want)
		}
	}
}
