package pipewire

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/vmihailenco/msgpack/v5"
)

// A small input causes no large allocation, and nested values use a bounded stack.
func TestDecodeIsBounded(t *testing.T) {
	long := func(code byte, n uint32) string {
		return string(binary.BigEndian.AppendUint32([]byte{code}, n))
	}
	const invite = "\x81\xa6Invite\x81"
	for name, b := range map[string]string{
		"headers of 2^31":        invite + "\xa7headers" + long(0xdf, 1<<31-1),
		"codecs of 2^32":         invite + "\xa8compress" + long(0xdd, 1<<32-1),
		"a suite of 2^32":        invite + "\xa5suite" + long(0xdb, 1<<32-1),
		"a handshake of 2^32":    invite + "\xa9handshake" + long(0xc6, 1<<32-1),
		"an id of 2^32 numbers":  invite + "\xadconnection_id" + long(0xdd, 1<<32-1),
		"fields of 2^32":         long(0xdf, 1<<32-1),
		"a field array of 2^32":  long(0xdd, 1<<32-1),
		"a name of 2^32":         "\x81" + long(0xdb, 1<<32-1),
		"an unknown of 2^32":     "\x81\xa1x" + long(0xc6, 1<<32-1),
		"an extension of 2^32":   "\x81\xa1x" + long(0xc9, 1<<32-1),
		"an extension as header": invite + "\xa7headers" + long(0xc9, 1<<32-1) + "\x01",
		"deep arrays":            "\x81\xa1x" + strings.Repeat("\x91", 390_000) + "\xc0",
		"deep arrays, few":       "\x81\xa1x" + strings.Repeat("\x91", 4000) + "\xc0",
		"deep maps":              "\x81\xa1x" + strings.Repeat("\x81\xa0", 2000) + "\xc0",
		"as many as come":        "\x81\xa1x\xdc\x10\x00" + strings.Repeat("\xc0", 1<<12),
		"the same name again":    "\xde\x10\x00" + strings.Repeat("\xa1x\xc0", 1<<12),
	} {
		t.Run(name, func(t *testing.T) {
			in := []byte(b)
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			_, err1 := Decode[Signal](in)
			_, err2 := Decode[Auth](in)
			_, err3 := Decode[Challenge](in)
			runtime.ReadMemStats(&after)
			if err1 == nil || err2 == nil || err3 == nil {
				t.Errorf("Decode: accepted: %v, %v, %v; want three errors", err1, err2, err3)
			}
			if n := after.TotalAlloc - before.TotalAlloc; n > 64<<10 {
				t.Errorf("Decode: %d bytes made room for %d; want at most 64 KiB", len(b), n)
			}
			if n := int64(after.StackInuse) - int64(before.StackInuse); n > 1<<20 {
				t.Errorf("Decode: %d bytes took %d of stack; want at most 1 MiB", len(b), n)
			}
		})
	}
}

// An invite has room for what the published ends send, and for no more.
func TestInviteBounds(t *testing.T) {
	id := bytes.Repeat([]byte{7}, Size)
	headers := func(n, size int) map[string]string {
		m := make(map[string]string)
		for i := range n {
			m[fmt.Sprintf("%04d", i)] = strings.Repeat("v", size-4)
		}
		return m
	}
	for name, c := range map[string]struct {
		change func(*Invite)
		ok     bool
	}{
		"none":                {func(*Invite) {}, true},
		"the most headers":    {func(i *Invite) { i.Headers = headers(64, 128) }, true},
		"a header more":       {func(i *Invite) { i.Headers = headers(65, 4) }, false},
		"a byte more":         {func(i *Invite) { i.Headers = headers(64, 128); i.Headers["0000"] += "x" }, false},
		"a long stream type":  {func(i *Invite) { i.StreamType = strings.Repeat("x", 1025) }, false},
		"a long suite":        {func(i *Invite) { i.Suite = strings.Repeat("x", 1025) }, false},
		"many codecs":         {func(i *Invite) { i.Compress = make([]string, 17) }, false},
		"100,000 tiny header": {func(i *Invite) { i.Headers = headers(100_000, 4) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			i := Invite{ConnectionID: id, Handshake: id, Suite: SuiteX25519Sealed, Compress: []string{CompressNone}}
			c.change(&i)
			b, err := msgpack.Marshal(Signal{Invite: &i})
			if err != nil {
				t.Fatal(err)
			}
			if _, err := Decode[Signal](b); (err == nil) != c.ok {
				t.Errorf("reading it: %v; want success: %t", err, c.ok)
			}
			if _, err := Encode(Signal{Invite: &i}); (err == nil) != c.ok {
				t.Errorf("writing it: %v; want success: %t", err, c.ok)
			}
		})
	}
	long := strings.Repeat("x", 1025)
	for _, s := range []Signal{
		{Reject: &Reject{ConnectionID: id, Reason: long}},
		{Accept: &Accept{ConnectionID: id, Handshake: id, Suite: long}},
		{Accept: &Accept{ConnectionID: id, Handshake: id, Compress: long}},
	} {
		if _, err := Encode(s); err == nil {
			t.Error("a long text is written")
		}
	}
}

// As the published ends write it: bytes as arrays of numbers, above 127 two bytes each.
func TestInviteOfArrays(t *testing.T) {
	var numbers []uint16
	for range Size {
		numbers = append(numbers, 200)
	}
	headers := make(map[string]string)
	for i := range 64 {
		headers[fmt.Sprint(i)] = "v"
	}
	b, err := msgpack.Marshal(map[string]any{"Invite": map[string]any{
		"connection_id": numbers, "handshake": numbers, "suite": SuiteX25519Sealed, "stream_type": "t",
		"compress": []string{CompressNone}, "headers": headers, "later": map[string]any{"deep": []any{1, nil, 2.5}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	s, err := Decode[Signal](b)
	if err != nil || len(s.Invite.Headers) != 64 || s.Invite.ConnectionID[0] != 200 {
		t.Errorf("Decode: %+v, %v; want 64 headers, and an id of bytes 200", s.Invite, err)
	}
}
