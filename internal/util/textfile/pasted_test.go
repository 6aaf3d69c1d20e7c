package textfile

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"blindpost/internal/util/textfile/textfiletest"
)

func TestPath(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Chdir(t.TempDir())
	for name, want := range map[string]string{
		"": "", "-": "-", "data": "data", "a/~b": "a/~b", "my relay": "my relay", "cost$5": "cost$5",
		"~": home, "~/relay": home + "/relay", `"~/my relay"`: home + "/my relay", "/srv/relay\r": "/srv/relay",
	} {
		if got, err := Path(name); got != want || err != nil || IsLiteral(got) {
			t.Errorf("Path(%q) = %q, %v, want %q", name, got, err, want)
		}
	}
	for _, name := range []string{"~ana/relay", "$HOME/relay", "${STATE}x", "/home/$USER/relay", "~/$NAME", `%APPDATA%\relay`, "file:///srv/relay"} {
		if got, err := Path(name); err == nil || strings.Contains(err.Error(), name) {
			t.Errorf("Path(%q) = %q, %v, want an error that does not quote the path", name, got, err)
		}
	}

	if err := os.WriteFile(home+"/note", []byte("text"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := Read("~/note", 10); string(got) != "text" {
		t.Errorf("Read(~/note) = %q, %v, want the file's text", got, err)
	}

	for _, literal := range []string{"~/relay", "$HOME/relay"} {
		if err := os.MkdirAll(literal, 0o700); err != nil {
			t.Fatal(err)
		}
		if got, _ := Path(literal); got == literal {
			t.Errorf("the empty folder %s is used, want the path expanded", literal)
		}
		if err := os.WriteFile(literal+"/database", nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := Path(literal); got != literal || err != nil || !IsLiteral(got) {
			t.Errorf("Path(%s) = %q, %v, want it unexpanded, because that folder is in use", literal, got, err)
		}
	}

	t.Setenv("HOME", "")
	if got, err := Path("~/other"); err == nil {
		t.Errorf("Path without a home folder = %q, want an error", got)
	}
}

func TestUnquote(t *testing.T) {
	for value, want := range map[string]string{
		` "a b" `: "a b", "\u200b“a”\u00a0": "a", "<a>": "a", `"a`: `"a`, `"`: `"`, `'"a"'`: `"a"`,
	} {
		if got := Unquote(value); got != want {
			t.Errorf("Unquote(%q) = %q, want %q", value, got, want)
		}
	}
}

func TestReadSHA256(t *testing.T) {
	sum := sha256.Sum256([]byte("backup"))
	want := hex.EncodeToString(sum[:])
	other := strings.Repeat("ab", 32)
	path := filepath.Join(t.TempDir(), "sums")
	read := func(data []byte) (string, error) {
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}
		return ReadSHA256(path, "relay.db")
	}
	for _, text := range []string{
		want, want + "  relay.db\n", want + " *renamed.db\n", `\` + want + "  a\\\\b\n", "sha256:" + want,
		"SHA256 (relay.db) = " + want + "\n", "SHA2-256(relay.db)= " + strings.ReplaceAll(fmt.Sprintf("% x", sum), " ", ":"),
		fmt.Sprintf("SHA256 hash of relay.db:\n% x\nCertUtil: -hashfile command completed successfully.\n", sum),
		fmt.Sprintf("\nAlgorithm  Hash  Path\n---------  ----  ----\nSHA256  %X  C:\\relay.db\n", sum),
		base64.StdEncoding.EncodeToString(sum[:]) + "\n",
		other + "  old-relay.db\n" + other + "  relay.db.1\n" + want + "  ./relay.db\n",
		"# " + other + "\n" + want,
	} {
		for form, data := range textfiletest.Forms(text) {
			if got, err := read(data); got != want || err != nil {
				t.Errorf("reading the checksum %q as %s = %q, %v, want %q", text, form, got, err, want)
			}
		}
	}
	for text, cause := range map[string]string{
		"": "64 hexadecimal digits", want[:32] + "  relay.db": "64 hexadecimal digits", want + want: "64 hexadecimal digits",
		want + "  a.db\n" + other + "  b.db\n": "2 checksums, and 0 of them",
	} {
		if got, err := read([]byte(text)); err == nil || !strings.Contains(err.Error(), cause) || !strings.Contains(err.Error(), path) {
			t.Errorf("reading the checksum %q = %q, %v, want an error with the path and %q", text, got, err, cause)
		}
	}
}

func FuzzChecksumLine(f *testing.F) {
	f.Add(strings.Repeat("ab", 32)+"  relay.db\n", "relay.db")
	f.Fuzz(func(t *testing.T, line, name string) {
		if sum, ok := sha256In(line); ok && len(sum) != 64 {
			t.Errorf("sha256In(%q) = %q, want 64 digits", line, sum)
		}
		if namesFile(line, name) && !strings.Contains(line, name) {
			t.Errorf("namesFile finds %q in %q, which does not contain it", name, line)
		}
	})
}

func TestAnErrorNamesTheFileButNoContentInItsPlace(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{"key.pem", "/Music/" + strings.Repeat("a", 80), "{a}/b#c?d@e"} {
		if _, err := Read(name, MaxPasted); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("Read(%q) = %v, want an error that names the file", name, err)
		}
	}
	for _, name := range []string{`{"relay_url":"wss://a.example","pairing_token":"hunter2"}`, `'{ "private_key": "hunter2" }'`, "https://a.example/app/#hunter2"} {
		if _, err := Read(name, MaxPasted); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("Read(%q) = %v, want an error that does not quote the secret", name, err)
		}
	}
}
