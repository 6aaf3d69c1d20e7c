package unixsocket

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const name = "test.sock"

func TestAnyFolderCanHaveTheSocket(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, folder := range []string{"@relay", filepath.Join(t.TempDir(), strings.Repeat("long", 50))} {
		if err := os.Mkdir(folder, 0o700); err != nil {
			t.Fatal(err)
		}
		l, err := Listen(folder, name)
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		c, err := Dial(t.Context(), folder, name)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
	}
}

// This is the way of systems without /proc.
func TestLinkedAddress(t *testing.T) {
	folder := filepath.Join(t.TempDir(), strings.Repeat("long", 50))
	if err := os.Mkdir(folder, 0o700); err != nil {
		t.Fatal(err)
	}
	path, release, err := linkedAddress(folder, name)
	if err != nil {
		t.Fatal(err)
	}
	l, err := bind(filepath.Dir(path), name)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	release()
	if _, err := os.Lstat(filepath.Join(folder, name)); err != nil {
		t.Errorf("the socket is not in its folder: %v", err)
	}
	if _, err := os.Lstat(filepath.Dir(filepath.Dir(path))); err == nil {
		t.Error("the temporary folder stays")
	}
	t.Setenv("TMPDIR", folder)
	if _, _, err := linkedAddress(folder, name); err == nil || !strings.Contains(err.Error(), "too long as well") {
		t.Errorf("linkedAddress with a long temporary folder = %v, want an error that says so", err)
	}
}
