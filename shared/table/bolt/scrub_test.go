package bolt

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/bbolt"

	"blindpost/internal/test/util/shortform"
	"blindpost/shared/table"
)

// marker is the prefix of every secret in these tests. A number follows it.
const marker = "SECRET-"

func secret(n, size int) table.Attrs {
	text := fmt.Sprintf("%s%08d.", marker, n)
	return table.Attrs{"b": table.Bytes([]byte(strings.Repeat(text, size/len(text)+1))), "n": table.Number(int64(n))}
}

// secretsIn returns the secrets that are anywhere in the file.
func secretsIn(t testing.TB, path string) map[string]bool {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	found := map[string]bool{}
	for {
		_, after, ok := bytes.Cut(content, []byte(marker))
		if !ok {
			return found
		}
		if len(after) >= 8 {
			found[string(after[:8])] = true
		}
		content = after
	}
}

func wantSecrets(t testing.TB, path, when string, want ...int) {
	t.Helper()
	found := secretsIn(t, path)
	for _, n := range want {
		if !found[fmt.Sprintf("%08d", n)] {
			t.Errorf("%s: %d is not in the file", when, n)
		}
		delete(found, fmt.Sprintf("%08d", n))
	}
	if len(found) > 0 {
		t.Errorf("%s: the file still has %d secrets that were deleted", when, len(found))
	}
}

// After Scrub or Close, no deleted, replaced or swept value remains anywhere in the file, and live
// values do. The values range from a few bytes to several pages.
func TestDeletedIsNotInTheFile(t *testing.T) {
	now := time.Unix(1_000_000, 0)
	path := filepath.Join(t.TempDir(), "t.db")
	o := Options{Now: func() time.Time { return now }}
	tbl := openWith(t, path, o)
	rnd := rand.New(rand.NewPCG(1, 2))
	for i := range 600 {
		op := table.Op{Action: table.Put, Key: key(i), Set: secret(i, 1<<rnd.IntN(15))}
		if i%3 == 0 {
			op.Expires = now.Add(time.Hour)
		}
		mustWrite(t, tbl, op)
	}
	if err := tbl.Scrub(ctx); err != nil {
		t.Fatal(err)
	}
	if n := len(secretsIn(t, path)); n != 600 {
		t.Fatalf("the file has %d secrets of 600", n)
	}
	now = now.Add(2 * time.Hour)
	if n, err := tbl.Sweep(ctx, now, 50); n != 200 || err != nil {
		t.Fatalf("Sweep = %d, %v, want 200", n, err)
	}
	for i := range 600 {
		switch i % 3 {
		case 1:
			mustWrite(t, tbl, table.Op{Action: table.Delete, Key: key(i)})
		case 2:
			mustWrite(t, tbl, table.Op{Action: table.Put, Key: key(i), Set: table.Attrs{"n": table.Number(1)}})
		}
	}
	for i := range 5 {
		mustWrite(t, tbl, table.Op{Action: table.Put, Key: key(i), Set: secret(1000+i, 5000)})
	}
	if n := len(secretsIn(t, path)); n < 100 {
		t.Fatalf("the file has %d secrets before the scrub: the test shows nothing", n)
	}
	if err := tbl.Scrub(ctx); err != nil {
		t.Fatal(err)
	}
	wantSecrets(t, path, "after a scrub", 1000, 1001, 1002, 1003, 1004)
	verify(t, tbl)
	before := tbl.db.last(t)
	if err := tbl.Scrub(ctx); err != nil {
		t.Fatal(err)
	}
	if tbl.db.last(t) != before {
		t.Error("a scrub without anything to do has made a commit")
	}
	mustWrite(t, tbl, table.Op{Action: table.Delete, Key: key(1)})
	mustWrite(t, tbl, table.Op{Action: table.Delete, Key: key(2)})
	closeTable(t, tbl)
	wantSecrets(t, path, "after a close", 1000, 1003, 1004)
	tbl = openWith(t, path, o)
	verify(t, tbl)
	if it, err := tbl.Get(ctx, key(4)); err != nil || it.Attrs["n"].Num() != 1004 {
		t.Errorf("Get = %v, %v, want n = 1004", it, err)
	}
	closeTable(t, tbl)
}

// last is the number of the last transaction of a file.
func (d *database) last(t testing.TB) (id int) {
	t.Helper()
	if err := d.View(func(tx *bbolt.Tx) error { id = tx.ID(); return nil }); err != nil {
		t.Fatal(err)
	}
	return id
}

// If the newer meta page is damaged, bbolt falls back to the older one. Scrub must preserve every
// page that the older one uses.
func TestScrubSparesTheOlderState(t *testing.T) {
	path := filepath.Join(t.TempDir(), "t.db")
	tbl := openWith(t, path, Options{})
	for i := range 200 {
		mustWrite(t, tbl, table.Op{Action: table.Put, Key: key(i), Set: secret(i, 500)})
	}
	for i := range 100 {
		mustWrite(t, tbl, table.Op{Action: table.Delete, Key: key(i)})
	}
	if err := tbl.Scrub(ctx); err != nil {
		t.Fatal(err)
	}
	last := tbl.db.last(t)
	page := tbl.db.Info().PageSize
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	closeTable(t, tbl)
	clear(content[last%2*page+pageHeader : last%2*page+pageHeader+metaLength])
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	tbl = openWith(t, path, Options{})
	verify(t, tbl)
	for i := range 200 {
		if it, err := tbl.Get(ctx, key(i)); (i >= 100 && (err != nil || it.Attrs["n"].Num() != int64(i))) || (i < 100 && !errors.Is(err, table.ErrNotFound)) {
			t.Fatalf("Get(%d) = %v, %v, want only the items from 100 on", i, it, err)
		}
	}
	closeTable(t, tbl)
}

// Scrub waits for a reader that began before it, so that the reader's snapshot stays intact.
func TestScrubWaitsForReaders(t *testing.T) {
	path := filepath.Join(t.TempDir(), "t.db")
	tbl := openWith(t, path, Options{})
	for _, action := range []table.Action{table.Put, table.Delete} { // grow the file now, because growing waits for readers
		for i := range 5 {
			op := table.Op{Action: action, Key: key(100 + i)}
			if action == table.Put {
				op.Set = secret(i, 300<<10)
			}
			mustWrite(t, tbl, op)
		}
	}
	for i := range 50 {
		mustWrite(t, tbl, table.Op{Action: table.Put, Key: key(i), Set: secret(i, 3000)})
	}
	tx, err := tbl.begin()
	if err != nil {
		t.Fatal(err)
	}
	for i := range 50 {
		mustWrite(t, tbl, table.Op{Action: table.Delete, Key: key(i)})
	}
	done := make(chan error, 1)
	go func() { done <- tbl.Scrub(ctx) }()
	select {
	case err := <-done:
		t.Errorf("the scrub did not wait: %v", err)
	case <-time.After(50 * time.Millisecond):
	}
	if n := tx.Bucket(bucketItems).Stats().KeyN; n != 50 {
		t.Errorf("the reader sees %d items, want 50", n)
	}
	if err := tx.Bucket(bucketItems).ForEach(func(_, v []byte) error {
		if !bytes.Contains(v, []byte(marker)) {
			t.Error("the reader sees an item that was overwritten")
		}
		return nil
	}); err != nil {
		t.Error(err)
	}
	if err := tbl.end(tx, nil); err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	wantSecrets(t, path, "after the reader")
	closeTable(t, tbl)
}

// A large file that has become almost empty shrinks while it is open, with readers and
// writers at work.
func TestFileShrinksInUse(t *testing.T) {
	path := filepath.Join(t.TempDir(), "t.db")
	tbl := openWith(t, path, Options{CacheBytes: -1})
	for i := range 400 {
		mustWrite(t, tbl, table.Op{Action: table.Put, Key: key(i), Set: secret(i, 60<<10)})
	}
	for i := 10; i < 400; i++ {
		mustWrite(t, tbl, table.Op{Action: table.Delete, Key: key(i)})
	}
	stop := make(chan struct{})
	ended := make(chan error, 2)
	work := func(do func(n int) error) {
		for n := 0; ; n++ {
			select {
			case <-stop:
				ended <- nil
				return
			default:
			}
			if err := do(n); err != nil {
				ended <- err
				return
			}
		}
	}
	go work(func(n int) error {
		it, err := tbl.Get(ctx, key(n%10))
		if err == nil && it.Attrs["n"].Num() != int64(n%10) {
			err = errors.New("another item")
		}
		return err
	})
	go work(func(n int) error { return tbl.Transact(ctx, []table.Op{put(1000 + n%10)}) })
	if err := tbl.Scrub(ctx); err != nil {
		t.Fatal(err)
	}
	close(stop)
	for range cap(ended) {
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}
	if info, err := os.Stat(path); err != nil || info.Size() > 4<<20 {
		t.Errorf("the file has %d bytes, %v, want at most 4 MiB", info.Size(), err)
	}
	if _, err := Open(path, Options{LockTimeout: 10 * time.Millisecond}); err == nil {
		t.Error("a second Open succeeded, want the file locked")
	}
	if err := tbl.Scrub(ctx); err != nil {
		t.Fatal(err)
	}
	wantSecrets(t, path, "afterwards", 0, 1, 2, 3, 4, 5, 6, 7, 8, 9)
	verify(t, tbl)
	closeTable(t, tbl)
}

// A process that waits for the lock of a file must not get the one that was replaced.
func TestFileThatWasReplaced(t *testing.T) { synctest.Test(t, fileThatWasReplaced) }

func fileThatWasReplaced(t *testing.T) {
	path := filepath.Join(t.TempDir(), "t.db")
	tbl := openWith(t, path, Options{})
	opened := make(chan error, 1)
	go func() {
		second, err := Open(path, Options{LockTimeout: 5 * time.Second})
		if err == nil {
			err = errors.Join(errors.New("it was opened"), second.Close(ctx))
		}
		opened <- err
	}()
	synctest.Wait() // it has opened the file and waits
	if err := os.WriteFile(path+".other", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(path+".other", path); err != nil {
		t.Fatal(err)
	}
	closeTable(t, tbl)
	if err := <-opened; err == nil || !strings.Contains(err.Error(), "another process is using it") {
		t.Errorf("the second process: Open = %v, want an error that says the file is in use", err)
	}
}

// scrubChild writes, deletes and scrubs until it is killed. It prints what was acknowledged.
func scrubChild(path string) error {
	tbl, err := Open(path, Options{})
	if err != nil {
		return err
	}
	it, err := tbl.Write(ctx, table.Op{Action: table.Update, Key: crashCounter(0), Add: map[string]int64{"n": 0}})
	if err != nil {
		return err
	}
	scrubs := make(chan error)
	go func() {
		for {
			if err := tbl.Scrub(ctx); err != nil {
				scrubs <- err
			}
		}
	}()
	// The last 20 items are kept. Now and then a few are large, so that the file is worth shrinking
	// after their deletion.
	for n := it.Attrs["n"].Num(); ; n++ {
		size := 300
		if n%200 < 3 {
			size = 350 << 10
		}
		i := int(n)
		ops := []table.Op{
			{Action: table.Put, Key: key(i), Set: secret(i, size)},
			{Action: table.Update, Key: crashCounter(0), Set: table.Attrs{"n": table.Number(n + 1)}},
		}
		if i >= 20 {
			ops = append(ops, table.Op{Action: table.Delete, Key: key(i - 20)})
		}
		if err := tbl.Transact(ctx, ops); err != nil {
			return err
		}
		if _, err := fmt.Fprintf(os.Stdout, "0 %d\n", n); err != nil {
			return err
		}
		select {
		case err := <-scrubs:
			return err
		default:
		}
	}
}

// A process that is killed in the middle of scrubs and of shrinking loses nothing, and the
// next one removes what it left.
func TestKilledWhileScrubbing(t *testing.T) {
	shortform.Skip(t)
	path := filepath.Join(t.TempDir(), "t.db")
	rounds := 25
	if testing.Short() {
		rounds = 5
	}
	acked := make([]int64, 1)
	for range rounds {
		c := startChild(t, "scrub", path)
		for lines := 0; lines < 40+rand.IntN(300) && c.lines.Scan(); lines++ {
			readAck(t, c.lines.Text(), acked)
		}
		time.Sleep(time.Duration(rand.IntN(3000)) * time.Microsecond)
		if err := c.cmd.Process.Kill(); err != nil {
			t.Fatal(err)
		}
		for c.lines.Scan() {
			readAck(t, c.lines.Text(), acked)
		}
		_ = c.cmd.Wait() // fails, because the child was killed
		if c.stderr.Len() > 0 {
			t.Fatalf("the child failed: %s", c.stderr.String())
		}
		tbl := openWith(t, path, Options{})
		verify(t, tbl)
		it, err := tbl.Get(ctx, crashCounter(0))
		if err != nil || it.Attrs["n"].Num() < acked[0] {
			t.Fatalf("%d writes were acknowledged, but Get of the counter = %v, %v, want at least that many", acked[0], it, err)
		}
		n := int(it.Attrs["n"].Num())
		var want []int
		for i := max(0, n-20); i < n; i++ {
			if it, err := tbl.Get(ctx, key(i)); err != nil || it.Attrs["n"].Num() != int64(i) {
				t.Fatalf("Get of item %d of %d did not return what was written: %v", i, n, err)
			}
			want = append(want, i)
		}
		if err := tbl.Scrub(ctx); err != nil {
			t.Fatal(err)
		}
		wantSecrets(t, path, "after a kill", want...)
		closeTable(t, tbl)
	}
}
