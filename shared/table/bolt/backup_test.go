package bolt

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/shared/table"
)

// Each transaction changes two items together. Every concurrent backup must be a consistent
// snapshot and pass Verify, whatever Scrub and Compact do meanwhile.
func TestBackupBesideWritesScrubAndCompact(t *testing.T) {
	folder := t.TempDir()
	b := openWith(t, filepath.Join(folder, "data"), Options{})
	defer closeTable(t, b)
	ctx := t.Context()
	filler := table.Bytes(bytes.Repeat([]byte("x"), 2000))
	var stop atomic.Bool
	done := make(chan error, 2)
	go func() {
		for i := int64(1); !stop.Load(); i++ {
			ops := []table.Op{
				{Action: table.Put, Key: table.Key{Partition: "a", Sort: "n"}, Set: table.Attrs{"n": table.Number(i)}},
				{Action: table.Put, Key: table.Key{Partition: "z", Sort: "n"}, Set: table.Attrs{"n": table.Number(i)}},
				{Action: table.Put, Key: table.Key{Partition: "m", Sort: fmt.Sprint(i % 500)}, Set: table.Attrs{"f": filler}},
				{Action: table.Delete, Key: table.Key{Partition: "m", Sort: fmt.Sprint((i + 250) % 500)}},
			}
			if err := b.Transact(ctx, ops); err != nil {
				done <- err
				return
			}
		}
		done <- nil
	}()
	go func() {
		for !stop.Load() {
			if err := b.Scrub(ctx); err != nil {
				done <- err
				return
			}
			if _, _, err := b.Compact(ctx); err != nil && !errors.Is(err, errCopying) {
				done <- err
				return
			}
		}
		done <- nil
	}()
	for i := range 50 {
		path := filepath.Join(folder, fmt.Sprint("copy", i))
		f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := b.Backup(ctx, f); err != nil {
			t.Fatal(err)
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
		if _, err := Verify(path); err != nil {
			t.Fatal(err)
		}
		again := openWith(t, path, Options{})
		var n [2]int64
		for i, p := range []string{"a", "z"} {
			it, err := again.Get(ctx, table.Key{Partition: p, Sort: "n"})
			if err != nil && !errors.Is(err, table.ErrNotFound) {
				t.Fatal(err)
			}
			n[i] = it.Attrs["n"].Num()
		}
		if n[0] != n[1] {
			t.Fatalf("backup %d has the counters %v, want them equal", i, n)
		}
		_ = again.Close(ctx)
		_ = os.Remove(path)
	}
	stop.Store(true)
	for range 2 {
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	}
}

// pausingWriter lets a backup begin, and then blocks it until goOn is closed.
type pausingWriter struct {
	began chan struct{}
	goOn  chan struct{}
	buf   bytes.Buffer
	n     int
}

func (g *pausingWriter) Write(b []byte) (int, error) {
	g.n++
	if g.n == 3 { // after the two meta pages
		close(g.began)
		<-g.goOn
	}
	return g.buf.Write(b)
}

// While a slow copy is under way, the relay reads and writes; neither Scrub nor Compact touches what the copy
// reads.
func TestSlowBackup(t *testing.T) {
	path := filepath.Join(t.TempDir(), "data")
	b := openWith(t, path, Options{})
	defer closeTable(t, b)
	ctx := t.Context()
	secret := []byte("what was there when the copy began")
	key := table.Key{Partition: "p", Sort: "s"}
	if _, err := b.Write(ctx, table.Op{Action: table.Put, Key: key, Set: table.Attrs{"x": table.Bytes(secret)}}); err != nil {
		t.Fatal(err)
	}
	for _, action := range []table.Action{table.Put, table.Delete} { // create free pages now, because growing the file would wait for the backup
		for i := range 300 {
			op := table.Op{Action: action, Key: table.Key{Partition: "q", Sort: fmt.Sprint(i)}}
			if action == table.Put {
				op.Set = table.Attrs{"x": table.Bytes(make([]byte, 2000))}
			}
			if _, err := b.Write(ctx, op); err != nil {
				t.Fatal(err)
			}
		}
	}
	g := &pausingWriter{began: make(chan struct{}), goOn: make(chan struct{})}
	copied := make(chan error, 1)
	go func() { _, err := b.Backup(ctx, g); copied <- err }()
	<-g.began
	soon, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	if _, err := b.Write(soon, table.Op{Action: table.Delete, Key: key}); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		if err := b.Scrub(soon); err != nil {
			t.Fatal(err)
		}
	}
	if _, _, err := b.Compact(soon); !errors.Is(err, errCopying) {
		t.Errorf("Compact during a backup = %v, want errCopying", err)
	}
	close(g.goOn)
	if err := <-copied; err != nil {
		t.Fatal(err)
	}
	if !bytes.Contains(g.buf.Bytes(), secret) {
		t.Error("the copy lacks what was there when it began")
	}
	if err := b.Scrub(ctx); err != nil {
		t.Fatal(err)
	}
	if file, err := os.ReadFile(path); err != nil || bytes.Contains(file, secret) {
		t.Errorf("what was deleted during the copy is still in the file: %v", err)
	}
	if _, _, err := b.Compact(ctx); err != nil {
		t.Errorf("Compact after the backup = %v, want nil", err)
	}
}

// Verify accepts a complete backup, and rejects a truncated one and a file of another kind.
func TestVerifyFindsDamage(t *testing.T) {
	folder := t.TempDir()
	b := openWith(t, filepath.Join(folder, "data"), Options{})
	defer closeTable(t, b)
	ctx := t.Context()
	for i := range 300 {
		op := table.Op{Action: table.Put, Key: table.Key{Partition: "p", Sort: fmt.Sprintf("%03d", i)}, Set: table.Attrs{"x": table.Bytes(make([]byte, 500))}}
		if _, err := b.Write(ctx, op); err != nil {
			t.Fatal(err)
		}
	}
	var whole bytes.Buffer
	if _, err := b.Backup(ctx, &whole); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(folder, "copy")
	verify := func(content []byte) error {
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := Verify(path)
		return err
	}
	if err := verify(whole.Bytes()); err != nil {
		t.Fatal(err)
	}
	if n, err := Verify(path); err != nil || n != 300 {
		t.Errorf("Verify = %d, %v, want 300", n, err)
	}
	if err := verify(whole.Bytes()[:whole.Len()/2]); err == nil || !strings.Contains(err.Error(), "cut off") {
		t.Errorf("half a file: Verify = %v, want an error that says it is cut off", err)
	}
	if err := verify([]byte("something else")); err == nil {
		t.Error("Verify accepted a file that is not a database")
	}
	if _, err := b.Backup(ctx, io.Discard); err != nil {
		t.Error(err)
	}
}
