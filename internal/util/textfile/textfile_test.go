package textfile

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"

	"blindpost/internal/util/textfile/textfiletest"
)

func TestEveryFormGivesTheSameText(t *testing.T) {
	for _, text := range []string{"", "a", "one\ntwo\n", "name: Zoë 🚢\n# ひらがなのこめんと\nlast: line without an end"} {
		for form, data := range textfiletest.Forms(text) {
			if got, err := Decode(data); err != nil || string(got) != text {
				t.Errorf("Decode(%q as %s) = %q, %v, want the original text", text, form, got, err)
			}
		}
	}
}

func TestJoinedFiles(t *testing.T) {
	for form, data := range textfiletest.Forms("one line\n") {
		if got, err := Decode(bytes.Repeat(data, 2)); err != nil || string(got) != "one line\none line\n" {
			t.Errorf("Decode of two joined files in %s = %q, %v, want both lines", form, got, err)
		}
	}
}

func TestUncertainTextIsRefused(t *testing.T) {
	wide := string(textfiletest.Forms("first line\n")["UTF-16LE"])
	for _, c := range []struct{ name, data, want string }{
		{"Latin-1", "key\n# M\xfcller\n", "line 2 is binary or in another encoding"},
		{"Latin-1 behind a BOM", bom + "# M\xfcller\n", "line 1 is binary or in another encoding"},
		{"UTF-16 without BOM", wide[2:], "line 1 has a NUL"},
		{"UTF-32LE", "\xff\xfe\x00\x00a\x00\x00\x00", "line 1 has a NUL"},
		{"UTF-32BE without BOM", "\x00\x00\x00a\x00\x00\x00b", "line 1 has a NUL"},
		{"cut off", wide + "a", "damaged"},
		{"lone surrogate", wide + "\x00\xd8a\x00", "damaged"},
		{"UTF-16 after UTF-8", "one\ntwo\n" + wide[2:], "line 3 has a NUL"},
		{"UTF-16 with BOM after UTF-8", "one\n" + wide, "line 2 has a NUL"},
		{"UTF-8 after UTF-16", wide + "second-token", "a line in another encoding"},
		{"short UTF-8 after UTF-16", wide + "abc\n", "a line in another encoding"},
		{"UTF-8 after UTF-16BE", "\xfe\xff\x00#a: b \n", "a line in another encoding"},
		{"UTF-8 within UTF-16", wide + "trail: 55\n" + wide[2:], "a line in another encoding"},
	} {
		if got, err := Decode([]byte(c.data)); !errors.Is(err, ErrEncoding) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("Decode(%s) = %q, %v, want ErrEncoding with %q", c.name, got, err, c.want)
		}
	}
}

func TestRead(t *testing.T) {
	dir := t.TempDir()
	file := func(name, content string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	if got, err := Read(file("full", strings.Repeat("a", 1022)+"\r\n"), 1024); err != nil || len(got) != 1023 {
		t.Errorf("a file at its limit: %d bytes, %v, want 1023 bytes", len(got), err)
	}
	for path, cause := range map[string]error{
		file("large", strings.Repeat("a", 1025)): ErrTooLarge,
		file("mixed", "abc\nd\x00e\x00"):         ErrEncoding,
		filepath.Join(dir, "missing"):            fs.ErrNotExist,
		dir:                                      nil,
	} {
		_, err := Read(path, 1024)
		var named *fs.PathError
		if !errors.As(err, &named) || strings.Count(err.Error(), path) != 1 || (cause != nil && !errors.Is(err, cause)) {
			t.Errorf("Read(%s) = %v, want a PathError that names the path once (cause: %v)", path, err, cause)
		}
	}
}

type endless struct{}

func (endless) Read(p []byte) (int, error) { return len(p), nil }

func TestEndlessInputStopsAtTheLimit(t *testing.T) {
	if _, err := ReadAll(endless{}, MaxSecret); err == nil || err.Error() != "file is too large: the limit is 64 KiB" {
		t.Errorf("ReadAll of endless input = %v, want an error that names the limit of 64 KiB", err)
	}
}

func FuzzDecode(f *testing.F) {
	for _, data := range textfiletest.Forms("a: b\n# 🚢\n") {
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		before := bytes.Clone(data)
		text, err := Decode(data)
		switch {
		case !bytes.Equal(data, before):
			t.Fatal("the input was modified")
		case err != nil && !errors.Is(err, ErrEncoding):
			t.Fatal(err)
		case !utf8.Valid(text):
			t.Fatalf("Decode(%q) = %q, want valid UTF-8", data, text)
		case bytes.ContainsRune(text, '\r') || bytes.HasPrefix(text, []byte(bom)) || bytes.Contains(text, []byte("\n"+bom)):
			t.Fatalf("Decode(%q) = %q, want no CR, and no BOM at the start of a line", data, text)
		}
	})
}
