package bench

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"net"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/gobwas/ws"
	"google.golang.org/protobuf/proto"

	"blindpost/internal/test/util/wire"
	"blindpost/shared/client/skald"
	"blindpost/shared/dialect/skald/skaldpb"
)

// What we write is read by an implementation that is not ours.
func TestClientFramesAreWellFormed(t *testing.T) {
	masks := map[[4]byte]bool{}
	for _, n := range []int{0, 1, 125, 126, 127, 65535, 65536, 100_000} {
		payload := bytes.Repeat([]byte{0xa5, 1, 2}, n/3+1)[:n]
		r := bytes.NewReader(appendFrame(appendFrame(nil, ws.OpPong, nil), ws.OpBinary, payload))
		if f, err := wire.Read(r); err != nil || f.Header.OpCode != ws.OpPong || !f.Header.Masked {
			t.Fatalf("%d bytes: the frame before: %+v, %v, want a masked pong", n, f.Header, err)
		}
		f, err := wire.Read(r)
		if err != nil {
			t.Fatalf("%d bytes: %v", n, err)
		}
		masks[f.Header.Mask] = true
		if !f.Header.Fin || f.Header.OpCode != ws.OpBinary || !bytes.Equal(f.Payload, payload) {
			t.Errorf("%d bytes: read back %+v, want a final binary frame with the same payload", n, f.Header)
		}
		if r.Len() != 0 {
			t.Errorf("%d bytes: %d bytes are left", n, r.Len())
		}
	}
	if len(masks) < 7 {
		t.Errorf("8 frames have %d masking keys, want at least 7", len(masks))
	}
}

// readerConn reads from r and keeps what is written.
type readerConn struct {
	net.Conn
	r       interface{ Read([]byte) (int, error) }
	written bytes.Buffer
}

func (c *readerConn) Read(p []byte) (int, error)  { return c.r.Read(p) }
func (c *readerConn) Write(p []byte) (int, error) { return c.written.Write(p) }

func serverBytes(t *testing.T, frames ...ws.Frame) []byte {
	t.Helper()
	var b bytes.Buffer
	for _, f := range frames {
		if err := ws.WriteFrame(&b, f); err != nil {
			t.Fatal(err)
		}
	}
	return b.Bytes()
}

func TestReadTakesFramesHoweverTheyAreCut(t *testing.T) {
	var frames []ws.Frame
	var want [][]byte
	for _, n := range []int{0, 1, 125, 126, 1000, maxReadBuffer, 70_000, 3} {
		payload := make([]byte, n)
		if _, err := rand.Read(payload); err != nil {
			t.Fatal(err)
		}
		frames = append(frames, ws.NewBinaryFrame(payload))
		want = append(want, payload)
	}
	data := serverBytes(t, frames...)
	for name, r := range map[string]interface{ Read([]byte) (int, error) }{
		"at once":      bytes.NewReader(data),
		"byte by byte": iotest.OneByteReader(bytes.NewReader(data)),
		"halves":       iotest.HalfReader(bytes.NewReader(data)),
	} {
		c := &conn{nc: &readerConn{r: r}, buf: make([]byte, initialReadBuffer)}
		for i, w := range want {
			got, err := c.next()
			if err != nil {
				t.Fatalf("%s: frame %d: %v", name, i, err)
			}
			if !bytes.Equal(got, w) {
				t.Fatalf("%s: frame %d is not what was sent", name, i)
			}
		}
		if _, err := c.next(); err == nil {
			t.Errorf("%s: a frame after the last", name)
		}
	}
}

func TestReadAnswersPings(t *testing.T) {
	nc := &readerConn{r: bytes.NewReader(serverBytes(t,
		ws.NewPingFrame([]byte("12345678")), ws.NewPongFrame(nil), ws.NewBinaryFrame([]byte("x"))))}
	c := &conn{nc: nc, buf: make([]byte, initialReadBuffer)}
	if got, err := c.next(); err != nil || string(got) != "x" {
		t.Fatalf("next = %q, %v, want x", got, err)
	}
	f, err := wire.Read(&nc.written)
	if err != nil {
		t.Fatal(err)
	}
	if f.Header.OpCode != ws.OpPong || string(f.Payload) != "12345678" || nc.written.Len() != 0 {
		t.Errorf("answered with %+v %q and %d more bytes, want only a pong with the ping's payload", f.Header, f.Payload, nc.written.Len())
	}
}

func TestReadRefuses(t *testing.T) {
	huge := []byte{0x82, 127, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff}
	for name, c := range map[string]struct {
		data []byte
		want string
	}{
		"a close frame":              {serverBytes(t, ws.NewCloseFrame(ws.NewCloseFrameBody(4001, "newer"))), `code 4001: "newer"`},
		"a close frame with no code": {serverBytes(t, ws.NewCloseFrame(nil)), "code 1005"},
		"text":                       {serverBytes(t, ws.NewTextFrame([]byte("{}"))), "a text message"},
		"a masked frame":             {appendFrame(nil, ws.OpBinary, []byte("x")), "masked"},
		"a fragment":                 {[]byte{0x02, 0}, "fragment"},
		"a frame without end":        {huge, "18446744073709551615 bytes"},
		"half a frame":               {[]byte{0x82, 5, 'x'}, "EOF"},
	} {
		t.Run(name, func(t *testing.T) {
			conn := &conn{nc: &readerConn{r: bytes.NewReader(c.data)}, buf: make([]byte, initialReadBuffer)}
			if _, err := conn.next(); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("next = %v, want an error containing %q", err, c.want)
			}
		})
	}
}

func TestPendingSeesWholeFramesOnly(t *testing.T) {
	data := serverBytes(t, ws.NewBinaryFrame([]byte("one")), ws.NewBinaryFrame([]byte("two")))
	nc := &readerConn{r: bytes.NewReader(data[:len(data)-1])}
	c := &conn{nc: nc, buf: make([]byte, initialReadBuffer)}
	if _, err := c.next(); err != nil {
		t.Fatal(err)
	}
	if c.pending() {
		t.Error("pending = true for an incomplete frame, want false")
	}
	nc.r = bytes.NewReader(data[len(data)-1:])
	if got, err := c.next(); err != nil || string(got) != "two" {
		t.Errorf("next = %q, %v, want two", got, err)
	}
}

func TestCheckAnswer(t *testing.T) {
	const key = "dGhlIHNhbXBsZSBub25jZQ==" // of RFC 6455, with its answer
	const accept = "s3pPLMBiTxaQ9kYGzzhZRbK+xOo="
	for _, c := range []struct {
		name, head, want string
	}{
		{"as it should be", "HTTP/1.1 101 Switching Protocols\r\nsec-websocket-accept: " + accept, ""},
		{"another status", "HTTP/1.1 429 Too Many Requests\r\nSec-WebSocket-Accept: " + accept, "429"},
		{"another key", "HTTP/1.1 101 Switching Protocols\r\nSec-WebSocket-Accept: c29tZWJvZHkgZWxzZQ==", "no valid Sec-WebSocket-Accept"},
		{"no key", "HTTP/1.1 101 Switching Protocols", "no valid Sec-WebSocket-Accept"},
	} {
		err := checkAnswer([]byte(c.head), key)
		if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: checkAnswer = %v, want %q", c.name, err, c.want)
		}
	}
}

func newTestTemplate(t *testing.T, size int) (*messageTemplate, skald.PublicKey) {
	t.Helper()
	id, err := skald.GenerateIdentity(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	l, err := newMessageTemplate(id.PublicKey(), size, true, skald.AgentToClient)
	if err != nil {
		t.Fatal(err)
	}
	return l, id.PublicKey()
}

func unmask(t *testing.T, frame []byte) []byte {
	t.Helper()
	f, err := wire.Read(bytes.NewReader(frame))
	if err != nil {
		t.Fatal(err)
	}
	return f.Payload
}

// Generated messages decode with both the protocol's codec and parseMessage.
func TestLettersAreMessages(t *testing.T) {
	l, to := newTestTemplate(t, 300)
	r := reader{from: to, size: 300} // no relay has replaced the recipient's key with the sender's
	for i := uint64(1); i <= 3; i++ {
		b := unmask(t, l.append(nil, time.Duration(i)*time.Millisecond))
		f, err := decode(b)
		if err != nil {
			t.Fatal(err)
		}
		m := f.GetMessage()
		direction, counter, err := skald.ParseNonce(m.GetNonce())
		if err != nil || direction != skald.AgentToClient || counter != i || !m.GetLive() ||
			!bytes.Equal(m.GetPeer(), to[:]) || binary.BigEndian.Uint64(m.GetCiphertext()) != i || len(m.GetCiphertext()) != 300 {
			t.Fatalf("message %d: direction %d, counter %d, live %v, %d bytes, %v; want a live message of 300 bytes to the client, with that number", i, direction, counter, m.GetLive(), len(m.GetCiphertext()), err)
		}
		got, ok := parseMessage(b)
		if !ok || got.seq() != i || got.due() != time.Duration(i)*time.Millisecond {
			t.Fatalf("message %d: read back as %d, %v, %v, want its number and due time", i, got.seq(), got.due(), ok)
		}
		if err := r.take(got); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := newMessageTemplate(to, stampSize-1, true, skald.AgentToClient); err == nil {
		t.Error("newMessageTemplate accepted a size that is too small for the stamp")
	}
}

func TestReaderNoticesWhatGoesWrong(t *testing.T) {
	l, to := newTestTemplate(t, 64)
	take := func(r *reader, frame []byte, change func(message) message) error {
		m, ok := parseMessage(unmask(t, frame))
		if !ok {
			t.Fatal("parseMessage rejected a valid message")
		}
		return r.take(change(m))
	}
	same := func(m message) message { return m }
	one := l.append(nil, 0)
	two := l.append(nil, 0)
	three := l.append(nil, 0)
	for _, c := range []struct {
		name   string
		frames [][]byte
		change func(message) message
		from   skald.PublicKey
		size   int
		want   string
	}{
		{"all is well", [][]byte{one, two, three}, same, to, 64, ""},
		{"lost", [][]byte{one, three}, same, to, 64, "message 3 arrived after message 1"},
		{"twice", [][]byte{one, one}, same, to, 64, "message 1 arrived after message 1"},
		{"overtaken", [][]byte{two, one}, same, to, 64, "message 2 arrived after message 0"},
		{"another sender", [][]byte{one}, same, skald.PublicKey{1}, 64, "another sender"},
		{"cut", [][]byte{one}, same, to, 65, "64 bytes instead of 65"},
		{"nonce", [][]byte{one}, func(m message) message { m.nonce = make([]byte, 12); return m }, to, 64, "another nonce"},
	} {
		r := &reader{from: c.from, size: c.size}
		var err error
		for _, f := range c.frames {
			if err = take(r, append([]byte(nil), f...), c.change); err != nil {
				break
			}
		}
		if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: take = %v, want %q", c.name, err, c.want)
		}
	}
}

func TestParseMessageRefusesOthers(t *testing.T) {
	l, _ := newTestTemplate(t, 64)
	whole := unmask(t, l.append(nil, 0))
	if _, ok := parseMessage(whole); !ok {
		t.Fatal("parseMessage rejected a valid message")
	}
	for n := range whole {
		if _, ok := parseMessage(whole[:n]); ok {
			t.Errorf("parseMessage accepted a message truncated to %d bytes", n)
		}
	}
	if _, ok := parseMessage(append(append([]byte(nil), whole...), 0)); ok {
		t.Error("parseMessage accepted a message with a trailing byte")
	}
}

func TestDecodeMakesErrorsOfErrorFrames(t *testing.T) {
	for _, c := range []struct {
		f    *skaldpb.RelayFrame
		code string
		auth bool
	}{
		{&skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_Error{Error: &skaldpb.Error{Code: "queue_full"}}}, "queue_full", false},
		{&skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_AuthError{AuthError: &skaldpb.AuthError{Code: "unauthorized"}}}, "unauthorized", true},
	} {
		b, err := proto.Marshal(c.f)
		if err != nil {
			t.Fatal(err)
		}
		_, err = decode(b)
		var refused *skald.RelayError
		if !errors.As(err, &refused) || refused.Code != c.code || refused.Auth != c.auth {
			t.Errorf("decode of the error %s = %v, want a RelayError with that code", c.code, err)
		}
	}
	if _, err := decode([]byte{0xff}); err == nil {
		t.Error("decode accepted an invalid frame")
	}
}

func FuzzServerFrame(f *testing.F) {
	f.Add([]byte{0x82, 1, 'x'})
	f.Add([]byte{0x82, 126, 0, 200})
	f.Add([]byte{0x82, 127, 0, 0, 0, 0, 0, 1, 0, 0})
	f.Add([]byte{0x89, 0})
	f.Fuzz(func(t *testing.T, b []byte) {
		op, payload, size, ok, err := serverFrame(b)
		if !ok {
			return
		}
		if err != nil || size > len(b) || len(payload) > size {
			t.Fatalf("serverFrame returned a frame of %d bytes from %d bytes, %v; want it within the input", size, len(b), err)
		}
		var again bytes.Buffer
		if err := ws.WriteFrame(&again, ws.NewFrame(op, true, payload)); err != nil {
			t.Fatal(err)
		}
		// The header may be longer than it needs to be, not the payload.
		if got, err := wire.Read(&again); err != nil || !bytes.Equal(got.Payload, payload) {
			t.Fatalf("the payload does not survive a round trip: %v", err)
		}
		parseMessage(payload)
	})
}
