package bolt

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"

	"blindpost/shared/table"
)

func TestReleaseUnmapsAndLosesNothing(t *testing.T) {
	tbl := temporary(t, Options{})
	realPath, err := filepath.EvalSymlinks(tbl.path)
	if err != nil {
		t.Fatal(err)
	}
	residentKB := func() int {
		maps, err := os.ReadFile("/proc/self/smaps")
		m := regexp.MustCompile(regexp.QuoteMeta(realPath) + `\n(?s:.*?)Rss: +(\d+)`).FindSubmatch(maps)
		if m == nil {
			t.Fatalf("the file is not mapped: %v", err)
		}
		n, _ := strconv.Atoi(string(m[1]))
		return n
	}
	key := table.Key{Partition: "p", Sort: "s"}
	value := bytes.Repeat([]byte("abc"), 100<<10)
	if _, err := tbl.Write(t.Context(), table.Op{Action: table.Put, Key: key, Set: table.Attrs{"v": table.Bytes(value)}}); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if it, err := tbl.Get(t.Context(), key); err != nil || !bytes.Equal(it.Attrs["v"].Raw(), value) {
			t.Fatalf("the item has changed: %v", err)
		}
		before := residentKB()
		tbl.Release()
		if after := residentKB(); before-after < 200 {
			t.Errorf("%d KB were resident before Release and %d after, want at least 200 less", before, after)
		}
	}
	if err := tbl.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	tbl.Release() // the relay may become idle, and call Release, during its shutdown
}
