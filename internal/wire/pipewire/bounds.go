package pipewire

import (
	"bytes"
	"io"
	"strings"

	"github.com/vmihailenco/msgpack/v5"
	"github.com/vmihailenco/msgpack/v5/msgpcode"
)

// Limits on decoded input. A few bytes can announce millions of values, for which the decoder would
// allocate memory, and nested values use stack.
const (
	maxMessage = 16 << 10
	maxValues  = 1024 // an Invite with bytes as arrays and all headers has 300
	maxDepth   = 8

	maxHeaders     = 64
	maxHeaderBytes = 8 << 10
	maxText        = 1 << 10 // suite, stream type, codec, reason
	maxCodecs      = 16
)

// bounded reports whether b is exactly one MsgPack value within the limits, whose declared lengths
// match its data. It runs before b is decoded.
func bounded(b []byte) bool {
	if len(b) > maxMessage {
		return false
	}
	r := bytes.NewReader(b)
	w := walker{r: r, d: msgpack.NewDecoder(r), left: maxValues}
	ok := w.skipValue(0)
	return ok && r.Len() == 0
}

// walker steps through MsgPack values without decoding them.
type walker struct {
	r    *bytes.Reader
	d    *msgpack.Decoder // reads from r without a buffer of its own
	left int              // how many more values are allowed
}

// skipValue steps over one value at a depth of nesting. It reports false if that is malformed or exceeds a limit.
func (w *walker) skipValue(depth int) bool {
	c, err := w.d.PeekCode()
	w.left--
	if err != nil || w.left < 0 || depth > maxDepth {
		return false
	}
	var n int
	switch {
	case msgpcode.IsFixedMap(c) || c == msgpcode.Map16 || c == msgpcode.Map32:
		n, err = w.d.DecodeMapLen()
		return err == nil && w.skipValues(2*n, depth+1)
	case isArray(c):
		n, err = w.d.DecodeArrayLen()
		return err == nil && w.skipValues(n, depth+1)
	case msgpcode.IsString(c) || msgpcode.IsBin(c):
		n, err = w.d.DecodeBytesLen()
	case msgpcode.IsExt(c):
		_, n, err = w.d.DecodeExtHeader()
	default:
		return w.d.Skip() == nil // at most 9 bytes
	}
	if err != nil || n < 0 || n > w.r.Len() {
		return false
	}
	_, err = w.r.Seek(int64(n), io.SeekCurrent)
	return err == nil
}

// skipValues is skipValue for n values.
func (w *walker) skipValues(n, depth int) bool {
	for range n {
		ok := w.skipValue(depth)
		if !ok {
			return false
		}
	}
	return true
}

func isArray(c byte) bool {
	return msgpcode.IsFixedArray(c) || c == msgpcode.Array16 || c == msgpcode.Array32
}

// fits reports whether an invite is within its bounds.
func (i *Invite) fits() bool {
	n := 0
	for k, v := range i.Headers {
		n += len(k) + len(v)
	}
	return len(i.Headers) <= maxHeaders && n <= maxHeaderBytes &&
		len(i.Compress) <= maxCodecs && len(strings.Join(i.Compress, "")) <= maxText &&
		len(i.Suite) <= maxText && len(i.StreamType) <= maxText
}

// Size returns an upper bound on the memory that an invite's variable fields use. A header of a few
// bytes takes much more as a map entry.
func (i *Invite) Size() int {
	const entry = 128
	n := len(i.StreamType)
	for k, v := range i.Headers {
		n += entry + len(k) + len(v)
	}
	return n
}
