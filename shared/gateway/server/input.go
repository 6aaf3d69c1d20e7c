package server

import (
	"time"
	"unicode/utf8"

	"github.com/gobwas/ws"
)

const (
	// readBlock is the buffer of a connection with traffic.
	readBlock = 16 << 10
	// idleBytes is the buffer size of an idle connection whose goroutine blocks in Read (see park.go).
	// The buffer is part of the struct, and holds a delivery confirmation's pong (6 bytes of header, 8
	// of payload). A longer message costs a second read when it comes alone: that was 5 % of the CPU
	// time of BenchmarkEchoRoundTrip, and nothing for pipelined messages.
	idleBytes = 16
)

// input holds the bytes that a read goroutine has read and not yet handled, and the
// fragments of the current message.
type input struct {
	buf    []byte // inline, or the pooled block's bytes
	r, w   int    // buf[r:w] is not handled yet
	inline [idleBytes]byte
	pool   *block // nil while idle

	last time.Duration // when the last bytes came

	limit      int64     // of one message
	op         ws.OpCode // of the current message
	fragmented bool      // more fragments are to come
	message    *block    // the fragments so far
	checked    int       // bytes of a text message that are valid UTF-8

	idle idleFrames
}

func (in *input) bytes() []byte { return in.buf[in.r:in.w] }

// releaseBuffer gives the pooled buffer back, which must be empty.
func (in *input) releaseBuffer() {
	if in.pool != nil {
		in.pool.release()
		in.pool = nil
	}
	in.buf = in.inline[:]
	in.r = 0
	in.w = 0
}

// release gives everything back.
func (in *input) release() {
	in.dropMessage()
	in.releaseBuffer()
}

// put adds bytes that were read elsewhere.
func (in *input) put(b []byte) {
	if len(b) == 0 {
		return
	}
	in.makeRoom(len(b))
	for len(in.buf)-in.w < len(b) {
		in.grow(len(in.buf) * 2)
	}
	in.w += copy(in.buf[in.w:], b)
}

// makeRoom ensures that buf[w:] is not empty. It also makes buf[r:] at least need bytes long, if
// doubling the buffer once is enough for that.
func (in *input) makeRoom(need int) {
	if len(in.buf)-in.r >= need && in.w < len(in.buf) {
		return
	}
	if in.r > 0 {
		in.w = copy(in.buf, in.buf[in.r:in.w])
		in.r = 0
	}
	switch {
	case need <= len(in.buf):
	case in.pool == nil:
		in.grow(readBlock)
	case in.w == len(in.buf):
		in.grow(min(need, 2*len(in.buf)))
	}
}

// grow moves to a pooled buffer of at least n bytes.
func (in *input) grow(n int) { in.moveTo(takeBlock(max(n, readBlock))) }

// shrink moves a small amount of input to a small buffer, because thousands of handlers may wait
// for one commit, and each keeps its buffer meanwhile.
func (in *input) shrink() {
	if n := in.w - in.r; n <= 1<<minClass {
		in.moveTo(takeBlock(n))
	}
}

func (in *input) moveTo(b *block) {
	whole := b.b[:cap(b.b)]
	in.w = copy(whole, in.bytes())
	in.r = 0
	if in.pool != nil {
		in.pool.release()
	}
	in.pool = b
	in.buf = whole
}

// forPipe prepares the buffer for forwarding to another connection. It enlarges the buffer, and leaves
// room before the data so that the outgoing frame header can be written in place.
func (in *input) forPipe() {
	if len(in.buf) < pipeBlock {
		in.grow(pipeBlock)
	}
	if in.r == in.w {
		in.r = pipeHeader
		in.w = pipeHeader
	}
}

func (in *input) messageLen() int64 {
	if in.message == nil {
		return 0
	}
	return int64(len(in.message.b))
}

// validSoFar reports whether the fragments of a text message so far are a prefix of valid UTF-8.
func (in *input) validSoFar() bool {
	b := in.message.b[in.checked:]
	whole := len(b) // excludes an incomplete character at the end
	for i := 1; i < utf8.UTFMax && i <= len(b); i++ {
		if last := b[len(b)-i:]; utf8.RuneStart(last[0]) {
			if !utf8.FullRune(last) {
				whole -= i
			}
			break
		}
	}
	in.checked += whole
	return utf8.Valid(b[:whole])
}

func (in *input) dropMessage() {
	in.checked = 0
	if in.message != nil {
		in.message.release()
		in.message = nil
	}
}
