package table

import (
	"reflect"
	"testing"
	"time"
)

func TestValueGivesOnlyItsOwnKind(t *testing.T) {
	for _, c := range []struct {
		v   Value
		str string
		num int64
		raw []byte
	}{
		{v: Value{}},
		{v: String("a"), str: "a"},
		{v: Number(emptyNotNil), num: emptyNotNil},
		{v: Bytes(nil)},
		{v: Bytes([]byte{}), raw: []byte{}},
		{v: Bytes([]byte("a")), raw: []byte("a")},
	} {
		if c.v.Str() != c.str || c.v.Num() != c.num || !reflect.DeepEqual(c.v.Raw(), c.raw) {
			t.Errorf("%+v gives %q, %d, %#v", c, c.v.Str(), c.v.Num(), c.v.Raw())
		}
	}
	if !Bytes(nil).Equal(Bytes([]byte{})) {
		t.Error("two empty values differ")
	}
}

// A write to the memory of a string constant would crash.
func TestDecodedBytesCanBeChanged(t *testing.T) {
	const enc = "\x01\x00\x01\x01\x01\x01\x03\x01ab"
	for range 2 {
		it, err := DecodeItemString(someKey, enc)
		if err != nil || string(it.Attrs["a"].Raw()) != "b" {
			t.Fatalf("got %v, %v", it, err)
		}
		it.Attrs["a"].Raw()[0] = 'c'
	}
}

func TestApplyEncodedInPlace(t *testing.T) {
	attrs := Attrs{"m": String("kept"), "r": Bytes([]byte("also kept"))}
	buf := AppendItem(make([]byte, 0, 256), attrs, time.Time{})
	attrs["a"] = String("comes before the others")
	p := Prepare(Op{Action: Update, Key: someKey, Set: Attrs{"a": attrs["a"]}})
	got, err := ApplyEncoded(&p, buf, time.Unix(1, 0), buf)
	if want := AppendItem(nil, attrs, time.Time{}); err != nil || string(got) != string(want) {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}
