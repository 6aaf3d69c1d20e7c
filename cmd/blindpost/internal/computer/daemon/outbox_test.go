//go:build unix

package daemon

import (
	"os"
	"testing"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
)

// The file of the outbox is damaged here, so a Flush that has to read it cannot know what is left.
func TestFlushSaysWhatIsLeft(t *testing.T) {
	outbox := new(ipc.Outbox)
	outbox.Waiting = 3
	for name, c := range map[string]struct {
		reply   ipc.Reply
		want    int
		isKnown bool
	}{
		"a backlog": {ipc.Reply{Done: true, Outbox: outbox}, 3, true},
		"nothing":   {ipc.Reply{Done: true}, 0, true},
		"a failure": {ipc.Reply{Failure: &ipc.Failure{Text: "no"}}, 0, false},
	} {
		p := newPlace(t)
		check(t, os.WriteFile(p.OutboxPath(""), []byte("damaged"), 0o600))
		serveLines(t, p, func(ipc.Call) []ipc.Reply { return []ipc.Reply{hello, c.reply} })
		if left, err := clientOf(p, nil).Flush(t.Context(), false); left != c.want || (err == nil) != c.isKnown {
			t.Errorf("%s: Flush = %d, %v, want %d, and known: %v", name, left, err, c.want, c.isKnown)
		}
	}
}
