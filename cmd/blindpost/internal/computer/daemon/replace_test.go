//go:build unix

package daemon

import (
	"testing"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/internal/app/inbox"
)

func TestAResumedCheckInFailsUnlessTheSuccessorKeepsIt(t *testing.T) {
	for name, tt := range map[string]struct {
		replies  []ipc.Reply
		wantLost bool
	}{
		"sends it":      {[]ipc.Reply{hello, {Done: true}}, false},
		"keeps trying":  {[]ipc.Reply{hello, {Failure: &ipc.Failure{Text: "no relay", Unavailable: true, Unknown: true}}}, false},
		"ends under it": {[]ipc.Reply{hello}, true},
	} {
		p := newPlace(t)
		serveLines(t, p, func(call ipc.Call) []ipc.Reply {
			if call.Operation() == ipc.OpAlarms {
				return tt.replies
			}
			return []ipc.Reply{hello, {Done: true}}
		})
		checkIn := &ipc.AlarmsCall{Alarms: &ipc.AlarmAction{CheckIn: &inbox.CheckIn{Name: "backup"}}}
		err := clientOf(p, nil).resumeWork(t.Context(), &ipc.HandedOver{CheckIns: []*ipc.AlarmsCall{checkIn}})
		if (err != nil) != tt.wantLost {
			t.Errorf("with a successor that %s, resumeWork = %v, want an error: %t", name, err, tt.wantLost)
		}
	}
}
