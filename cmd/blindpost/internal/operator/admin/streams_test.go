package admin

import (
	"io"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
)

func TestACutStreamRestoresNothing(t *testing.T) {
	r := startRelay(t, nil)
	r.group(skaldID("ab"))
	status, whole, said := runAdmin(nil, "backup", "-", "--data-dir", r.folder)
	if status != 0 {
		t.Fatalf("backup - exited with %d: %s", status, said)
	}
	folder := filepath.Join(t.TempDir(), "data")
	fails := func(in io.Reader, length int) {
		t.Helper()
		if status, _, said := runAdmin(in, "restore", "-", "--data-dir", folder); status != 1 || !isMissing(folder) {
			t.Fatalf("restore - of %d of %d bytes exited with %d, want 1 and no folder: %s", length, len(whole), status, said)
		}
	}
	for length := 0; length < len(whole); length += 2048 {
		fails(strings.NewReader(whole[:length]), length)
	}
	fails(io.MultiReader(strings.NewReader(whole), iotest.ErrReader(io.ErrUnexpectedEOF)), len(whole))
	if status, _, said := runAdmin(strings.NewReader(whole), "restore", "-", "--data-dir", folder); status != 0 {
		t.Errorf("restore - of the whole stream exited with %d: %s", status, said)
	}
}
