package pipewire

import (
	"bytes"
	"testing"
)

// Arbitrary input is either rejected, or survives a round trip through Encode and Decode.
func FuzzDecodeAuth(f *testing.F) {
	b := bytes.Repeat([]byte{7}, Size)
	auth, err := Encode(Auth{ConnectionID: b, PublicKey: b, Dest: b, NamespaceID: b, Signature: append(b, b...)})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(auth)
	f.Add([]byte("\x81\xa6pubkey\xdd\xff\xff\xff\xff"))
	f.Add([]byte("\x85\xa1x\xc9\xff\xff\xff\xff\x01"))
	f.Fuzz(func(t *testing.T, in []byte) {
		a, err := Decode[Auth](in)
		if err != nil {
			return
		}
		out, err := Encode(a)
		if err != nil {
			t.Fatal(err)
		}
		again, err := Decode[Auth](out)
		if err != nil || !bytes.Equal(again.Signature, a.Signature) || !bytes.Equal(again.PublicKey, a.PublicKey) {
			t.Errorf("Decode(Encode(auth)) differs from auth (error %v); want the same value", err)
		}
	})
}

// A decoded signal stays within its memory limit, and survives a round trip.
func FuzzDecodeSignal(f *testing.F) {
	b := bytes.Repeat([]byte{7}, Size)
	for _, s := range []Signal{
		{Invite: &Invite{ConnectionID: b, Handshake: b, Suite: SuiteX25519Sealed, Compress: []string{CompressNone}, Headers: map[string]string{"a": "b"}}},
		{Accept: &Accept{ConnectionID: b, Handshake: b}}, {Reject: &Reject{ConnectionID: b, Reason: "busy"}},
	} {
		seed, err := Encode(s)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(seed)
	}
	f.Add([]byte("\x81\xa6Invite\x81\xa7headers\xdf\x7f\xff\xff\xff"))
	f.Fuzz(func(t *testing.T, in []byte) {
		s, err := Decode[Signal](in)
		if err != nil {
			return
		}
		if s.Invite != nil && (s.Invite.Size() > maxHeaderBytes+maxText+maxHeaders*128 || len(s.Invite.Compress) > maxCodecs) {
			t.Errorf("Decode: an invite of %d bytes; want one within the limits", s.Invite.Size())
		}
		out, err := Encode(s)
		if err != nil {
			t.Fatal(err)
		}
		again, err := Decode[Signal](out)
		if err != nil || (again.Invite == nil) != (s.Invite == nil) || (again.Reject == nil) != (s.Reject == nil) {
			t.Errorf("Decode(Encode(signal)) differs from signal (error %v); want the same kind of signal", err)
		}
	})
}
