package skald

import (
	"bytes"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"blindpost/shared/dialect/skald/skaldpb"
)

func liveFrame(t testing.TB, ciphertext int) []byte {
	f, err := encode(&skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_Message{Message: &skaldpb.Message{
		Ciphertext: bytes.Repeat([]byte{7}, ciphertext), Nonce: make([]byte, aeadNonceSize), Peer: bytes.Repeat([]byte{9}, keySize), Live: true,
	}}})
	if err != nil {
		t.Fatal(err)
	}
	return f.Data
}

// wantAsDecoded fails if forwarding a frame gives other bytes than decoding and encoding it.
func wantAsDecoded(t *testing.T, frame []byte) {
	t.Helper()
	forwarded := bytes.Clone(frame)
	peer := canonicalLive(forwarded)
	if peer == nil {
		return
	}
	var f skaldpb.RelayFrame
	if err := proto.Unmarshal(frame, &f); err != nil {
		t.Fatalf("canonicalLive accepted %x, but Unmarshal = %v, want nil", frame, err)
	}
	m := f.GetMessage()
	if code, _ := messageFault(m, 0, 0); code != "" || !m.GetLive() || !bytes.Equal(m.GetPeer(), peer[:]) {
		t.Fatalf("%x is no live message to %x", frame, *peer)
	}
	*peer = [keySize]byte{1, 2, 3}
	want, err := encode(&skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_Message{Message: &skaldpb.Message{
		Ciphertext: m.GetCiphertext(), Nonce: m.GetNonce(), Peer: peer[:], Live: true,
	}}})
	if err != nil || !bytes.Equal(forwarded, want.Data) {
		t.Fatalf("%x is forwarded as %x, want %x (%v)", frame, forwarded, want.Data, err)
	}
}

func TestOurOwnEncodingIsCanonical(t *testing.T) {
	for _, size := range []int{1, 75, 76, 127, 128, 16383, 16384, 1 << 19} {
		frame := liveFrame(t, size)
		if canonicalLive(frame) == nil {
			t.Errorf("a ciphertext of %d bytes is not forwarded", size)
		}
		wantAsDecoded(t, frame)
	}
}

// Each edit is also tried with the lengths of the frame and of its ciphertext adjusted, which gives
// unknown and repeated fields and lengths that are longer than they have to be.
func TestEditedFramesAreForwardedOnlyAsTheyWouldBeEncoded(t *testing.T) {
	frame := liveFrame(t, 3)
	try := func(edited []byte) {
		wantAsDecoded(t, edited)
		for _, length := range []int{1, 3} {
			if length < len(edited) {
				edited[length] += byte(len(edited) - len(frame))
				wantAsDecoded(t, edited)
			}
		}
	}
	for i := range frame {
		try(bytes.Clone(frame[:i]))
		try(slices.Concat(frame[:i], frame[i+1:]))
		try(slices.Concat(frame[:i], []byte{frame[i] | 0x80, 0}, frame[i+1:]))
		try(slices.Concat(frame, frame[i:]))
		for b := range 256 {
			try(slices.Concat(frame[:i], []byte{byte(b)}, frame[i+1:]))
			try(slices.Concat(frame[:i+1], []byte{byte(b), 0}, frame[i+1:]))
		}
	}
}
