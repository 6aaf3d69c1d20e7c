package textfile

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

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

func TestOtherBytesAreKept(t *testing.T) {
	for _, data := range []string{"# M\xfcller\nkey\n", "\x91\x00\xc3\x28\xf0\x07\x00\xa1"} {
		if got, err := Decode([]byte(data)); err != nil || string(got) != data {
			t.Errorf("Decode(%q) = %q, %v, want the input unchanged", data, got, err)
		}
	}
}

func TestUncertainTextIsRefused(t *testing.T) {
	wide := string(textfiletest.Forms("first line\n")["UTF-16LE"])
	for _, c := range []struct{ name, data, want string }{
		{"UTF-32LE", "\xff\xfe\x00\x00a\x00\x00\x00", "UTF-32"},
		{"UTF-32BE without BOM", "\x00\x00\x00a\x00\x00\x00b", "UTF-32"},
		{"cut off", wide + "a", "half a character in line 2"},
		{"lone surrogate", wide + "\x00\xd8a\x00", "broken character in line 2"},
		{"UTF-16 after UTF-8", "one\ntwo\n" + wide[2:], "line 3 has a NUL"},
		{"UTF-16 with BOM after UTF-8", "one\n" + wide, "line 2 has a NUL"},
		{"UTF-8 after UTF-16", wide + "second-token", "line 2 is not"},
		{"short UTF-8 after UTF-16", wide + "abc\n", "line 2 is not"},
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
		case bytes.ContainsRune(text, '\r') || bytes.HasPrefix(text, []byte(bom)) || bytes.Contains(text, []byte("\n"+bom)):
			t.Fatalf("Decode(%q) = %q, want no CR, and no BOM at the start of a line", data, text)
		}
	})
}
