package readable

import (
	"math/rand/v2"
	"strings"
	"testing"
)

func TestStrayNULsAreText(t *testing.T) {
	for _, text := range []string{
		"Board Model B\x00\ndisk-is-full\n",
		"ok\x00",
		"1\x00ok\n",
		"BMW charged\x00door open\x00",
		"GIF89a is a format\x00\n",
		"\x1b[31mfailed\x1b[m\x0f\x00\r\n",
		"before the crash\n" + strings.Repeat("\x00", 4096) + "after it\n",
		"le caf\xe9 est pr\xeat\x00\n",
		littleEndian("\ufeffBoard Model B\x00\r\n"),
	} {
		if IsBinary([]byte(text)) || IsPicture([]byte(text)) {
			t.Errorf("%.60q counts as binary, want text", text)
		}
		if _, doubt := Decode([]byte(text)); strings.Contains(doubt, "NUL") {
			t.Errorf("Decode(%.60q) warns %q, want no warning about NUL bytes", text, doubt)
		}
	}
}

func TestFilesAreBinary(t *testing.T) {
	random := make([]byte, 4096)
	rand.NewChaCha8([32]byte{}).Read(random)
	lines := strings.Repeat("a line of text\n", 1000)
	for name, data := range map[string]string{
		"encrypted": string(random),
		"zeros":     strings.Repeat("\x00", 512),
		"records":   strings.Repeat("root\x00\x00\x00\x00", 10),
		"gzip":      "\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\x03",
		"tar":       "data" + strings.Repeat("\x00", 253) + "ustar\x00" + lines,
		"PDF":       "%PDF-1.7\n%\xe2\xe3\xcf\xd3\n" + lines + "\x00",
	} {
		if !IsBinary([]byte(data)) {
			t.Errorf("%s counts as text, want binary", name)
		}
	}
}
