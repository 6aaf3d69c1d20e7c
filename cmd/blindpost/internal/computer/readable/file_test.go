package readable

import (
	"math/rand/v2"
	"strings"
	"testing"
)

func TestAFileIsNamedAndATextIsNot(t *testing.T) {
	random := make([]byte, 4000)
	rand.NewChaCha8([32]byte{}).Read(random)
	for _, c := range []struct{ input, want string }{
		{"%PDF-1.4\r\n1 0 obj", "a PDF"},
		{"PK\x03\x04\x14\x00", "a ZIP archive"},
		{"BZh91AY&SY\x8a", "a bzip2 archive"},
		{"\x00\x00\x00\x18ftypheic\x00\x00\x00\x00", KindPicture},
		{string(random), "a binary file"},
		{string(random) + "\ngpg: no space left on the device\n", ""},
		{"%PDF-1.7 is not supported\n", ""},
		{"ID3 tags were updated\n", ""},
		{strings.Repeat("\xc4\xe8\xf1\xea \xef\xee\xeb\xee\xed\n", 50), ""}, // Windows-1251
		{"\xff\xfe" + strings.Repeat("\x14\x04\x38\x04", 100), ""},          // UTF-16
		{strings.Repeat("caf\xe9\x00", 100), ""},
	} {
		var s Stream
		s.Write([]byte(c.input))
		if got := s.FileKind(); got != c.want {
			t.Errorf("%.30q is %q, want %q", c.input, got, c.want)
		}
	}
}
