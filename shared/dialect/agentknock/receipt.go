package agentknock

import (
	"context"
	"hash/crc32"
	"slices"
	"strings"

	"blindpost/shared/gateway"
)

// A device must get the ack of a response before its receipt. Where handlers run side by side, the
// one that posts the ack may be slow, while the client gets the response by a resume. So the window
// notes an ack after it was posted, and a receipt without such a note gets an ack before it. A second
// ack does no harm.

// How the two frames begin. The rest is the same for both.
const (
	ackBegins     = `{"type":"` + typeAck + `"`
	receiptBegins = `{"type":"` + typeReceipt + `"`
)

// maxTold bounds the notes: a response that is discarded never gets a receipt.
const maxTold = 64

func noteOf(ack string) uint32 { return crc32.ChecksumIEEE([]byte(ack)) }

// nextOwed takes the oldest owed frame, or makes the ack that has to come before it. The handler
// posts the frames in before first.
func (w *window) nextOwed(before []string) string {
	next := w.Owed[0]
	if rest, ok := strings.CutPrefix(next, receiptBegins); ok && w.shared {
		ack := ackBegins + rest
		if i := slices.Index(w.Told, noteOf(ack)); i >= 0 {
			w.Told = slices.Delete(w.Told, i, i+1)
		} else if !slices.Contains(before, ack) {
			return ack
		}
	}
	w.Owed = w.Owed[1:]
	return next
}

// noteAcks notes the acks among posted frames whose receipts are still to come.
func (d *Dialect) noteAcks(ctx context.Context, c gateway.Conn, posted []string) error {
	if !d.distributed() {
		return nil
	}
	var notes []uint32
	for _, text := range posted {
		if rest, ok := strings.CutPrefix(text, ackBegins); ok && !slices.Contains(posted, receiptBegins+rest) {
			notes = append(notes, noteOf(text))
		}
	}
	if len(notes) == 0 {
		return nil
	}
	return d.changeWindow(ctx, c, func(w *window) bool {
		w.Told = append(w.Told, notes...)
		w.Told = w.Told[max(0, len(w.Told)-maxTold):]
		return false
	})
}
