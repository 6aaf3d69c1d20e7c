package core

import (
	"fmt"
	"testing"

	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// Each case holds the member's current connection, the one with which it last went offline, and the
// predecessor that the joining connection "c" must wait for. "noted" means that the predecessor is unchanged.
func TestJoinWaitsForTheConnectionBefore(t *testing.T) {
	for _, x := range [][3]gateway.Conn{{"old", "older", "old"}, {"", "old", "old"}, {"", "c", "noted"}, {"c", "older", "noted"}} {
		c := &Conn{ID: "c", predecessor: "noted", memberLeft: true, Drain: Drain{1, 1}}
		c.bindTo(&Member{Conn: x[0], attrs: table.Attrs{attrLeft: table.String(string(x[1]))}})
		same(t, fmt.Sprint(x), c, &Conn{ID: "c", predecessor: x[2], Epoch: 1})
	}
}
