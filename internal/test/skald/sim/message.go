package sim

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
)

// payloadMark begins every ciphertext, so that a frame, a log record or an error
// that carries one is recognised.
const payloadMark = "SIMULATED-CIPHERTEXT:"

// message is one message that a peer has sent, and what the model knows of it.
type message struct {
	id       int
	from, to *peer
	seq      int // among those of this sender to this recipient, from 1
	live     bool
	sock     *connection // of the sender

	ciphertext []byte
	nonce      []byte

	// begun and ended are the steps at which its first handler began and its
	// last ended; ended is 0 while it is not handled to its end.
	begun, ended int
	attempts     int
	// markedBy has the facts of the run that marked its frame as handled, or is nil.
	markedBy *facts
	// accepted says that a handler has succeeded without refusing the message.
	accepted bool
	// entries are its places in mailboxes: more than one if a front has delivered
	// the frame again.
	entries  []*entry
	queued   bool // a live one has waited in a mailbox
	received bool
	// lost says that a front without confirmation has taken it for a peer that had vanished, or
	// that a full mailbox has dropped it by its hints. Neither is a fault of the relay.
	lost bool
	// inTime says that its handler posts it within the time that a newer connection has to wait.
	inTime bool

	// numbered says that its sender uses acknowledged delivery.
	numbered bool
	hints    hints
	refused  bool // its sender has read a final refusal
	givenUp  bool // a live one whose sender has stopped waiting for its result
}

func (m *message) String() string {
	class := "stored"
	if m.live {
		class = "live"
	}
	return fmt.Sprintf("m%d(%s %s>%s #%d)", m.id, class, m.from, m.to, m.seq)
}

// newMessage makes the content: mark, number and filler.
func newMessage(id int, from, to *peer, live bool, size int) *message {
	m := &message{id: id, from: from, to: to, live: live}
	b := append([]byte(payloadMark), binary.BigEndian.AppendUint32(nil, uint32(id))...)
	head := len(b)
	b = slices.Grow(b, max(0, size-head))
	for i := head; i < min(size, head+256); i++ {
		b = append(b, byte(i*7+id))
	}
	for len(b) < size { // the filler repeats itself
		b = append(b, b[head:min(len(b), head+size-len(b))]...)
	}
	m.ciphertext = b
	m.nonce = binary.BigEndian.AppendUint64([]byte("nnce"), uint64(id))
	return m
}

// fixSendOrder fixes the position of m in its sender's order when a handler first sees it. The relay
// cannot undo what the front has reordered or dropped, so it only has to keep the order of the
// queue.
func (w *world) fixSendOrder(m *message) {
	for _, o := range slices.Backward(w.messages) {
		if o.sock == m.sock && o.to == m.to && o.begun == 0 && o.seq < m.seq {
			o.seq, m.seq = m.seq, o.seq
		}
	}
}

// findMessage looks for a ciphertext within encoded bytes; nil if there is none.
func (w *world) findMessage(b []byte) *message {
	i := bytes.Index(b, []byte(payloadMark))
	if i < 0 || len(b) < i+len(payloadMark)+4 {
		return nil
	}
	id := int(binary.BigEndian.Uint32(b[i+len(payloadMark):]))
	if id >= len(w.messages) {
		return nil
	}
	return w.messages[id]
}
