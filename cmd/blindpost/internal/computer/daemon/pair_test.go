//go:build unix

package daemon

import (
	"errors"
	"testing"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/shared/client/skald"
)

func TestAReplacementIsAllOrNothingAfterAKill(t *testing.T) {
	old := statefile.Phone{Name: "Pixel", Key: skald.PublicKey{1}}
	renamed := statefile.Phone{Name: "Pixel", Key: skald.PublicKey{2}}
	for when, tt := range map[string]struct {
		// left has the phones that the killed process has left behind.
		left                    []statefile.Phone
		wantPaired, wantRemoval bool
	}{
		"before the new phone was let in":  {left: []statefile.Phone{old}},
		"before the old phone was removed": {left: []statefile.Phone{old, renamed}, wantRemoval: true},
		"after the old phone was removed":  {left: []statefile.Phone{renamed}, wantPaired: true},
	} {
		p := newPlace(t)
		removed := make(chan skald.PublicKey, 1)
		serveLines(t, p, func(call ipc.Call) []ipc.Reply {
			switch call := call.(type) {
			case *ipc.PairCall:
				return []ipc.Reply{hello, {Pairing: &ipc.Pairing{Key: renamed.Key}}, {Phones: []statefile.Phone{old}}}
			case *ipc.RemoveCall:
				removed <- *call.Key
			}
			return []ipc.Reply{hello, {Done: true, Phones: tt.left}}
		})
		phone, err := clientOf(p, nil).Pair(t.Context(), PairRequest{
			Allow:          func(ipc.Pairing) (bool, bool) { return true, true },
			ChooseReplaced: func(Paired, []statefile.Phone) string { return old.Name },
		})
		if isPaired := err == nil && phone.Name == old.Name; isPaired != tt.wantPaired || (!isPaired && !errors.Is(err, errEnded)) {
			t.Errorf("killed %s: Pair = %+v, %v, want paired %v", when, phone, err, tt.wantPaired)
		}
		if isRemoved := len(removed) > 0; isRemoved != tt.wantRemoval || (isRemoved && <-removed != renamed.Key) {
			t.Errorf("killed %s: a phone was removed: %v, want %v, and only the new one", when, isRemoved, tt.wantRemoval)
		}
	}
}
