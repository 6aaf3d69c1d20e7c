package bolt

import (
	"errors"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/bbolt"

	"blindpost/shared/table"
)

var errDisk = errors.New("input/output error")

// failCommits makes the first count commits fail: the first one after it has taken effect, and the
// others before they begin.
func failCommits(tbl *Table, count int) {
	commits := 0
	tbl.commit = func(tx *bbolt.Tx) error {
		commits++
		switch {
		case commits == 1:
			return errors.Join(tx.Commit(), errDisk)
		case commits <= count:
			return errDisk
		default:
			return tx.Commit()
		}
	}
}

// A commit may report an error although it has taken effect. The writer then tries an empty commit every 100 ms
// for 10 s, 101 times in all. If one succeeds, the data is durable and the write must succeed.
func TestCommitFailsInItsLastStep(t *testing.T) {
	for _, c := range []struct {
		name  string
		fails int
		takes time.Duration
	}{
		{"and the next commit confirms it", 1, 0},
		{"and the disk answers after a while", 31, 30 * confirmEvery},
		{"and the disk answers at the last moment", 101, confirmFor},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				tbl := openWith(t, filepath.Join(t.TempDir(), "table.db"), Options{})
				failCommits(tbl, c.fails)
				began := time.Now()
				if _, err := tbl.Write(ctx, put(1)); err != nil {
					t.Fatalf("Write that took effect = %v, want nil", err)
				}
				if took := time.Since(began); took != c.takes {
					t.Errorf("answered after %v, want %v", took, c.takes)
				}
				wantKeys(t, tbl, 1)
				if _, err := tbl.Write(ctx, put(2)); err != nil {
					t.Fatal(err)
				}
				wantKeys(t, tbl, 1, 2)
				verify(t, tbl)
				closeTable(t, tbl)
			})
		})
	}
}

// When it is uncertain whether a commit will be there after a loss of power, no
// write may build on it.
func TestCommitThatIsNeverConfirmed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "table.db")
		tbl := openWith(t, path, Options{})
		failCommits(tbl, 102)
		if _, err := tbl.Write(ctx, put(1)); !errors.Is(err, ErrBroken) || !errors.Is(err, errDisk) {
			t.Fatalf("Write = %v, want ErrBroken and the disk's error", err)
		}
		select {
		case <-tbl.Failed():
		default:
			t.Error("the Failed channel is not closed")
		}
		if _, err := tbl.Write(ctx, put(2)); !errors.Is(err, ErrBroken) {
			t.Errorf("a later write is answered with %v, want ErrBroken", err)
		}
		if err := tbl.Transact(ctx, []table.Op{put(3), put(4)}); !errors.Is(err, ErrBroken) {
			t.Errorf("a later transaction is answered with %v, want ErrBroken", err)
		}
		closeTable(t, tbl)
		tbl = openWith(t, path, Options{})
		wantKeys(t, tbl, 1)
		verify(t, tbl)
		closeTable(t, tbl)
	})
}

// A commit that fails before its last step has no effect, and returns immediately.
func TestCommitFailsEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tbl := openWith(t, filepath.Join(t.TempDir(), "table.db"), Options{})
		fail := true
		tbl.commit = func(tx *bbolt.Tx) error {
			if fail {
				return errDisk
			}
			return tx.Commit()
		}
		began := time.Now()
		if _, err := tbl.Write(ctx, put(1)); !errors.Is(err, errDisk) || errors.Is(err, ErrBroken) {
			t.Errorf("Write = %v, want the disk's error and not ErrBroken", err)
		}
		if time.Since(began) != 0 {
			t.Error("Write waited, want an immediate failure")
		}
		fail = false
		wantKeys(t, tbl)
		if _, err := tbl.Write(ctx, put(2)); err != nil {
			t.Error(err)
		}
		wantKeys(t, tbl, 2)
		closeTable(t, tbl)
	})
}
