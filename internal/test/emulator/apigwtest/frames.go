package apigwtest

import (
	"bufio"
	"encoding/binary"
	"errors"
	"net"
	"net/http"
)

// maxFrame is the longest WebSocket frame that a peer may send, with its header: whether
// the 32 KB of API Gateway include it is not known.
const maxFrame = 32 << 10

var errFrameTooLong = errors.New("a single frame above 32 KB")

// hijacked is a ResponseWriter whose hijacked connection enforces maxFrame.
type hijacked struct {
	http.ResponseWriter
}

// Hijack implements [http.Hijacker].
func (h hijacked) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	nc, rw, err := http.NewResponseController(h.ResponseWriter).Hijack()
	if err != nil {
		return nil, nil, err
	}
	f := &frameLimiter{Conn: nc, in: rw.Reader}
	return f, bufio.NewReadWriter(bufio.NewReader(f), rw.Writer), nil
}

// frameLimiter returns one read error for each frame that is too long. It then skips that frame, so that
// the closing handshake can follow.
type frameLimiter struct {
	net.Conn
	in   *bufio.Reader
	head []byte // the unread part of the frame's header
	left uint64 // bytes of the frame's payload that follow
	skip bool   // the payload is discarded
}

func (f *frameLimiter) Read(p []byte) (int, error) {
	for f.skip && f.left > 0 {
		n, err := f.in.Discard(int(min(f.left, 4<<10)))
		f.left -= uint64(n)
		if err != nil {
			return 0, err
		}
	}
	if len(f.head) == 0 && f.left == 0 {
		if err := f.next(); err != nil {
			return 0, err
		}
	}
	if len(f.head) > 0 {
		n := copy(p, f.head)
		f.head = f.head[n:]
		return n, nil
	}
	n, err := f.in.Read(p[:min(uint64(len(p)), f.left)])
	f.left -= uint64(n)
	return n, err
}

// next reads the header of a frame. The lengths 126 and 127 announce a length of 2 or 8 bytes (RFC
// 6455).
func (f *frameLimiter) next() error {
	head, err := f.in.Peek(2)
	if err != nil {
		return err
	}
	size := 2
	length := uint64(head[1] & 0x7f)
	switch length {
	case 126:
		size += 2
	case 127:
		size += 8
	}
	if head[1]&0x80 != 0 {
		size += 4 // the mask
	}
	if head, err = f.in.Peek(size); err != nil {
		return err
	}
	switch length {
	case 126:
		length = uint64(binary.BigEndian.Uint16(head[2:]))
	case 127:
		length = binary.BigEndian.Uint64(head[2:])
	}
	f.left = length
	f.skip = uint64(size)+length > maxFrame
	if !f.skip {
		f.head = append([]byte(nil), head...)
	}
	if _, err := f.in.Discard(size); err != nil {
		return err
	}
	if f.skip {
		return errFrameTooLong
	}
	return nil
}
