package mailbox

import (
	"context"
)

// superseded is the rule under which an expendable frame makes room for a newer one.
const superseded = "superseded"

// supersede makes room for an expendable letter in a full mailbox, by dropping the oldest expendable
// frame of the same sender. It reports whether to read the member again.
func (ls *laneStore) supersede(ctx context.Context, m box, l *Letter) (bool, error) {
	if !l.Expendable {
		return false, nil
	}
	for after, limit := int64(0), firstPage; ; limit = paceFrames {
		entries, err := ls.readLane(ctx, m.Lane, after, limit)
		if err != nil || len(entries) == 0 {
			return false, err
		}
		for _, e := range entries {
			if after = e.seq; e.expendable && e.sender == l.Sender.Member {
				_, err := ls.dropFull(ctx, m, e.mark(), superseded)
				return true, err
			}
		}
	}
}
