//go:build unix

package daemon

import (
	"testing"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
)

func TestOnlyAProcessOfThisBuildIsFlushed(t *testing.T) {
	for build, want := range map[string]int{ipc.Build(): 3, "v0.17.0": 0} {
		p := newPlace(t)
		serveLines(t, p, func(call ipc.Call) []ipc.Reply {
			if call.Operation() == ipc.OpFlush {
				outbox := new(ipc.Outbox)
				outbox.Waiting = 3
				return []ipc.Reply{hello, {Done: true, Outbox: outbox}}
			}
			return []ipc.Reply{hello, {Done: true, Status: &ipc.Status{Build: build}}}
		})
		if left := clientOf(p, nil).Flush(t.Context()); left != want {
			t.Errorf("Flush with a process of build %q = %d, want %d", build, left, want)
		}
	}
}
