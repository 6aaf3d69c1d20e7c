package bolt

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"go.etcd.io/bbolt"

	"blindpost/shared/table"
)

// These tests change the table between two steps of a scrub, whose list of free pages is then out of date.

// largeItem is the size of the items with which these tests fill a file.
const largeItem = 256 << 10

// putLarge writes count secrets, from the key and the number first on.
func putLarge(t testing.TB, tbl *Table, first, count int) {
	t.Helper()
	for i := first; i < first+count; i++ {
		mustWrite(t, tbl, table.Op{Action: table.Put, Key: key(i), Set: secret(i, largeItem)})
	}
}

// deleteTogether deletes up to 100 items in one commit, so that the older meta page still reaches them.
func deleteTogether(t testing.TB, tbl *Table, first, count int) {
	t.Helper()
	var ops []table.Op
	for i := first; i < first+count; i++ {
		ops = append(ops, table.Op{Action: table.Delete, Key: key(i)})
	}
	noError(t, tbl.Transact(ctx, ops))
}

// step does one step of a scrub. The writer must be idle.
func step(t testing.TB, tbl *Table) (more bool) {
	t.Helper()
	more, err := tbl.scrubStep()
	if err != nil {
		t.Fatalf("scrubStep = %v, want nil", err)
	}
	return more
}

// halfScrubbed returns a table without items, whose scrub has done the first of at least three steps. Its file cannot be
// renamed, so it is never compacted, which would hide what the scrub has done.
func halfScrubbed(t *testing.T) *Table {
	tbl := temporary(t, Options{CacheBytes: -1})
	tbl.names.rename = func(string, string) error { return errDisk }
	putLarge(t, tbl, 0, 70)
	deleteTogether(t, tbl, 0, 70)
	if !step(t, tbl) {
		t.Fatal("the scrub has ended after one step: the test shows nothing")
	}
	return tbl
}

// wantBothStates checks that the file has the same items whichever meta page is damaged.
func wantBothStates(t *testing.T, tbl *Table, first, count int) {
	t.Helper()
	for _, damaged := range []int{0, 1} {
		content, err := os.ReadFile(tbl.path)
		if err != nil {
			t.Fatal(err)
		}
		clear(content[damaged*tbl.db.Info().PageSize+pageHeader:][:metaLength])
		path := filepath.Join(t.TempDir(), "copy.db")
		noError(t, os.WriteFile(path, content, 0o600))
		other := openWith(t, path, Options{})
		verify(t, other)
		items, err := table.QueryAll(ctx, other, table.Query{Partition: key(0).Partition})
		if err != nil || len(items) != count {
			t.Fatalf("without meta page %d, QueryAll = %d items, %v, want %d", damaged, len(items), err, count)
		}
		for i, it := range items {
			wantIntact(t, it, first+i)
		}
		closeTable(t, other)
	}
}

func wantIntact(t *testing.T, it table.Item, n int) {
	t.Helper()
	if !bytes.Equal(it.Attrs["b"].Raw(), secret(n, largeItem)["b"].Raw()) {
		t.Errorf("item %d is not what was written", n)
	}
}

func TestScrubOfPagesThatAreReusedAndFreedAgain(t *testing.T) {
	tbl := halfScrubbed(t)
	putLarge(t, tbl, 100, 70)
	deleteTogether(t, tbl, 100, 67)
	for more := true; more; {
		more = step(t, tbl)
		wantBothStates(t, tbl, 167, 3)
	}
	noError(t, tbl.Scrub(ctx))
	wantSecrets(t, tbl.path, "after the next scrub", 167, 168, 169)
}

// Any page may have been free when the list was made. That includes the root page, which the step's own commit frees
// while the older meta page still reaches it, and the page that the commit takes instead.
func TestScrubOfAListThatNamesEveryPage(t *testing.T) {
	tbl := temporary(t, Options{})
	putLarge(t, tbl, 0, 6)
	deleteTogether(t, tbl, 0, 3)
	for id := range scrubBytes / tbl.db.Info().PageSize {
		tbl.toScrub = append(tbl.toScrub, id)
	}
	step(t, tbl)
	wantBothStates(t, tbl, 3, 3)
	wantSecrets(t, tbl.path, "after the step", 3, 4, 5)
}

// A commit whose last sync fails is confirmed by another. A page that the first one takes and the second one frees is
// free before and after them, but the older meta page reaches it.
func TestScrubWhoseCommitNeedsConfirmation(t *testing.T) {
	tbl := temporary(t, Options{})
	putLarge(t, tbl, 0, 6)
	deleteTogether(t, tbl, 0, 3)
	failCommits(tbl, 1)
	err := tbl.Scrub(ctx)
	wantBothStates(t, tbl, 3, 3)
	if err == nil {
		t.Error("Scrub = nil, want an error, because it has not overwritten anything")
	}
	noError(t, tbl.Scrub(ctx))
	wantSecrets(t, tbl.path, "after the next scrub", 3, 4, 5)
}

func TestScrubSparesASnapshotThatBeginsBetweenSteps(t *testing.T) {
	tbl := halfScrubbed(t)
	putLarge(t, tbl, 100, 50)
	next := 100
	err := tbl.Snapshot(ctx, func(it table.Item) error {
		if next == 100 {
			deleteTogether(t, tbl, 100, 50)
			for more := true; more; {
				more = step(t, tbl)
			}
		}
		wantIntact(t, it, next)
		next++
		return nil
	})
	if err != nil || next != 150 {
		t.Errorf("Snapshot = %v after %d items, want nil after 50", err, next-100)
	}
	noError(t, tbl.Scrub(ctx))
	wantSecrets(t, tbl.path, "after the snapshot")
}

// The listed pages then belong to another file, and most lie beyond its end.
func TestScrubOfAFileThatIsCompactedBetweenSteps(t *testing.T) {
	tbl := halfScrubbed(t)
	tbl.names = systemRenamer
	putLarge(t, tbl, 100, 3)
	if _, _, err := tbl.Compact(ctx); err != nil {
		t.Fatal(err)
	}
	for more := true; more; {
		more = step(t, tbl)
	}
	wantBothStates(t, tbl, 100, 3)
}

// Compacting makes all writes wait, so the file must be almost empty at the end of the scrub, and not only at its start.
func TestScrubDoesNotCompactAFileThatHasFilledUp(t *testing.T) {
	tbl := halfScrubbed(t)
	tbl.names.rename = func(string, string) error {
		t.Error("the file was compacted")
		return errDisk
	}
	putLarge(t, tbl, 100, 40)
	for more := true; more; {
		more = step(t, tbl)
	}
}

// A call may find a scrub that another call has begun, or has given up. Its list lacks what was deleted since.
func TestScrubThatFindsAnotherInProgress(t *testing.T) {
	tbl := halfScrubbed(t)
	putLarge(t, tbl, 100, 70)
	deleteTogether(t, tbl, 100, 70)
	noError(t, tbl.Scrub(ctx))
	wantSecrets(t, tbl.path, "after the call")
}

func TestScrubAfterAStepHasFailed(t *testing.T) {
	tbl := halfScrubbed(t)
	tbl.commit = func(*bbolt.Tx) error { return errDisk }
	if err := tbl.Scrub(ctx); !errors.Is(err, errDisk) {
		t.Errorf("Scrub = %v, want %v", err, errDisk)
	}
	tbl.commit = (*bbolt.Tx).Commit
	noError(t, tbl.Scrub(ctx))
	wantSecrets(t, tbl.path, "after the next scrub")
}
