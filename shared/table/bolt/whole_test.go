package bolt

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"blindpost/shared/table"
)

const cutEnv = "BLINDPOST_TEST_CUT_FILE"

// testPage is the size of a page in a file that Open makes.
var testPage = int64(os.Getpagesize())

// Opening a truncated file gives a clear error. bbolt by itself would crash the process, so the
// file is opened in a child.
func TestFileThatWasCut(t *testing.T) {
	if path := os.Getenv(cutEnv); path != "" {
		tab, err := Open(path, Options{})
		fmt.Println("opened:", err)
		if err == nil {
			_ = tab.Close(t.Context())
		}
		return
	}
	whole, need := fileOfItems(t)
	for _, size := range []int64{1, 100, 4096, 5000, 8192, 16384, need / 2, need - 4096, need - 1, need, int64(len(whole))} {
		cut := filepath.Join(t.TempDir(), "cut.db")
		if err := os.WriteFile(cut, whole[:size], 0o600); err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command(os.Args[0], "-test.run", "^TestFileThatWasCut$")
		cmd.Env = append(os.Environ(), cutEnv+"="+cut)
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Errorf("%d bytes: the process dies: %v\n%.300s", size, err, out)
			continue
		}
		_, said, _ := strings.Cut(string(out), "opened: ")
		if fine := strings.HasPrefix(said, "<nil>"); fine != (size >= need) || (!fine && !strings.Contains(said, "put a backup in its place")) {
			t.Errorf("Open with %d of %d bytes: %.300s, want an error with advice only if bytes are missing", size, need, said)
		}
	}
	// A crash may leave one damaged meta page.
	copy(whole[pageHeader+20:], "damaged")
	if _, err := currentMeta(strings.NewReader(string(whole))); err != nil {
		t.Errorf("currentMeta with one intact meta page = %v, want nil", err)
	}
	copy(whole[testPage+pageHeader+20:], "damaged")
	if _, err := currentMeta(strings.NewReader(string(whole))); !errors.Is(err, errNoMeta) {
		t.Errorf("currentMeta with no intact meta page = %v, want errNoMeta", err)
	}
}

// An interrupted copy may have its full length, but end in zeros or garbage. Open and Verify must refuse it.
func TestFileWithHoles(t *testing.T) {
	whole, need := fileOfItems(t)
	for _, filler := range []byte{0, 0xa5} {
		for _, from := range []int64{2 * testPage, need / 3, need / 2} {
			path := filepath.Join(t.TempDir(), "holes.db")
			damaged := append(whole[:from:from], bytes.Repeat([]byte{filler}, len(whole)-int(from))...)
			if err := os.WriteFile(path, damaged, 0o600); err != nil {
				t.Fatal(err)
			}
			_, opened := Open(path, Options{})
			_, verified := Verify(path)
			for _, err := range []error{opened, verified} {
				if err == nil || !strings.Contains(err.Error(), advice) {
					t.Errorf("%#x from byte %d on: %v, want an error with advice", filler, from, err)
				}
			}
		}
	}
}

// fileOfItems returns the contents of a database file, and the number of bytes in use.
func fileOfItems(t *testing.T) ([]byte, int64) {
	path := filepath.Join(t.TempDir(), "whole.db")
	tab, err := Open(path, Options{})
	if err != nil {
		t.Fatal(err)
	}
	for i := range 300 {
		op := table.Op{Action: table.Put, Key: table.Key{Partition: fmt.Sprint("p", i), Sort: "s"}, Set: table.Attrs{"v": table.Bytes(make([]byte, 4000))}}
		if _, err := tab.Write(t.Context(), op); err != nil {
			t.Fatal(err)
		}
	}
	if err := tab.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	m, err := currentMeta(bytes.NewReader(whole))
	need := m.size()
	if err != nil || need > int64(len(whole)) || need < 300*4000 {
		t.Fatalf("currentMeta says that the file of %d bytes needs %d (%v), want between the size of the items and that of the file", len(whole), need, err)
	}
	return whole, need
}
