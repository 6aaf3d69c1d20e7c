//go:build unix

package daemon

import (
	"os"
	"testing"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
)

// The file of the outbox is damaged here, so a Flush that has to read it cannot know what is left.
func TestOnlyAProcessOfThisBuildIsFlushed(t *testing.T) {
	outbox := new(ipc.Outbox)
	outbox.Waiting = 3
	for name, c := range map[string]struct {
		build   string
		reply   ipc.Reply
		want    int
		isKnown bool
	}{
		"this build":    {ipc.Build(), ipc.Reply{Done: true, Outbox: outbox}, 3, true},
		"another build": {"v0.17.0", ipc.Reply{Done: true, Outbox: outbox}, 0, false},
		"a failure":     {ipc.Build(), ipc.Reply{Failure: &ipc.Failure{Text: "no"}}, 0, false},
	} {
		p := newPlace(t)
		check(t, os.WriteFile(p.OutboxPath(""), []byte("damaged"), 0o600))
		serveLines(t, p, func(call ipc.Call) []ipc.Reply {
			if call.Operation() == ipc.OpFlush {
				return []ipc.Reply{hello, c.reply}
			}
			return []ipc.Reply{hello, {Done: true, Status: &ipc.Status{Build: c.build}}}
		})
		if left, err := clientOf(p, nil).Flush(t.Context(), false); left != c.want || (err == nil) != c.isKnown {
			t.Errorf("%s: Flush = %d, %v, want %d, and known: %v", name, left, err, c.want, c.isKnown)
		}
	}
}
