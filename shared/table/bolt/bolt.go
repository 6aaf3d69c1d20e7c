// Package bolt is a table in one file, on bbolt.
//
// It implements the contract of package table, and in addition:
//
//   - One goroutine writes. It commits the requests that arrive during a commit together in the
//     next one, so that many writers share the cost of a disk write, and a single writer never
//     waits for others.
//   - Each operation sees the state that the earlier operations of its batch left. A failed
//     operation does not affect the others. All are answered after the commit.
//   - If a commit fails (disk full, I/O error), all its callers get an error other than those of
//     package table, and the file is unchanged. Later writes work again when the cause is gone. If
//     only the last step fails, the sync of the meta page, the batch waits up to 10 s for a further
//     commit that confirms it, and is then answered as done. Without one the table is broken: see
//     [Table.Failed].
//   - A context that ends before its operation's batch begins withdraws the operation. After that
//     the call waits for the answer, which is then definite.
//   - A second process that opens the file gets an error that says so, and so does whoever opens a
//     file that is truncated or has damaged pages.
//   - A file of an older format is upgraded after a copy is kept. A newer one is refused.
//   - A file that is mostly empty is compacted when it is opened.
//   - The file never grows above Options.MaxBytes: a write that would need more is answered with
//     table.ErrFull, and has changed nothing.
//
// Expired items are absent at once. [Table.Sweep] frees their space, and [Table.Scrub] overwrites it.
// Scrub works in place, because rewriting the file would need twice the space and block writes.
//
// There is no write-ahead log, because a log needs space that a full disk lacks. The relay reads the
// whole file when it starts, because an index would cost a write in every operation.
package bolt

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"blindpost/shared/table"
)

var _ table.Table = (*Table)(nil)

// ErrClosed is returned by every call after Close.
var ErrClosed = errors.New("table is closed")

// Options adjust a table.
type Options struct {
	// Now is the clock; time.Now if nil.
	Now func() time.Time
	// LockTimeout is how long Open waits for another process to release the file; 1 s if
	// zero.
	LockTimeout time.Duration
	// CacheBytes is about how much memory the cache may use; 32 MB if zero, none if
	// negative.
	CacheBytes int
	// Decoded, if set, decodes what Get finds in the cache.
	Decoded *table.Decoded
	// Log gets a message when something was repaired; nothing is logged if nil.
	Log *slog.Logger
	// MaxBytes is the largest size of the file; 0: no limit. On 32-bit systems it is at most 1 GiB.
	// See [Table.Room].
	MaxBytes int64
	// RaiseMaxBytes, if set, is called at most once a second while the table is in use. A result above the
	// size limit becomes the limit. It needs a MaxBytes.
	RaiseMaxBytes func() int64
	// Account, if set, is called with the number of bytes by which a partition has grown. Open
	// reports all existing items, and after that each commit reports its changes. It is called by
	// the writer goroutine, so it must not block.
	Account func(partition string, delta int64)
}

const (
	fileMode           = 0o600
	defaultLockTimeout = time.Second
	defaultCacheBytes  = 32 << 20
)

var (
	bucketMeta   = []byte("meta")
	bucketItems  = []byte("items")
	bucketExpiry = []byte("expiry")
	keyFormat    = []byte("format")
)

// Table is a table in a file. Make one with Open.
type Table struct {
	// Set once.
	path  string // of the file itself, not of a link to it
	names renamer
	now   func() time.Time
	cache *cache        // nil: none
	wake  chan struct{} // capacity 1; signals a queued request or Close
	done  chan struct{} // closed when the writer has ended and the file is closed

	decoded *table.Decoded

	requests sync.Pool // of *request; not shared, as requests belong to a synctest bubble

	// db is replaced when the writer compacts the file. Readers hold a read lock on reading.
	reading sync.RWMutex
	db      *database
	copies  atomic.Int64 // reads that do not hold it, see beginCopy

	mu      sync.Mutex
	queue   []*request
	closed  bool
	abandon bool // answer what is queued with ErrClosed

	// Owned by the writer.
	spare    []*request        // the buffer that is swapped with queue
	touched  map[string][]byte // what the batch changes: storage key to new encoding
	closeErr error             // readable when done is closed
	broken   bool              // all writes fail with ErrBroken; see doubt.go
	stale    bool              // free pages may hold what was deleted, see scrub.go
	toScrub  []int             // the listed pages that the scrub in progress has yet to visit

	failed chan struct{} // closed by the writer when the table is broken

	room room // how much of the file is in use

	ended   atomic.Bool           // the file is closed
	commit  func(*bbolt.Tx) error // (*bbolt.Tx).Commit, except in tests
	commits atomic.Int64

	failedCommits atomic.Int64
}

// Open opens the file, or creates it, readable by its owner only.
func Open(path string, o Options) (*Table, error) { return openFile(path, o, systemRenamer) }

func openFile(path string, o Options, names renamer) (*Table, error) {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.LockTimeout == 0 {
		o.LockTimeout = defaultLockTimeout
	}
	o.MaxBytes = mappable(o.MaxBytes, strconv.IntSize)
	path, err := secureFile(path, o.Log)
	if err != nil {
		return nil, fmt.Errorf("failed to open %s: %w", path, err)
	}
	if err := checkIntegrity(path, o.LockTimeout); err != nil {
		return nil, fmt.Errorf("failed to open %s: %w", path, err)
	}
	options := bbolt.Options{
		Timeout: o.LockTimeout,
		// A commit does not write the freelist: after a large sweep the list would be most of what
		// a commit writes (with 70,000 free pages, a single write took 2.9 ms instead of 0.5). In
		// exchange Open reads all pages, 0.15 s for 300 MB.
		NoFreelistSync: true,
		// The map finds a run of free pages at once; the array searches.
		FreelistType: bbolt.FreelistMapType,
		// Statistics cost two locks for each read that misses the cache. With a size limit they say
		// how many pages are free.
		NoStatistics: o.MaxBytes == 0,
		MaxSize:      int(o.MaxBytes),
	}
	db, err := openDatabase(path, options)
	if errors.Is(err, bolterrors.ErrTimeout) {
		err = ErrInUse
	}
	if err != nil {
		return nil, fmt.Errorf("failed to open %s: %w", path, err)
	}
	if err := db.isAt(path); err != nil {
		return nil, errors.Join(fmt.Errorf("failed to open %s: %w", path, err), db.Close())
	}
	if err := prepareFile(db.DB, path, names, o.Log); err != nil {
		return nil, errors.Join(fmt.Errorf("failed to open %s: %w", path, err), db.Close())
	}
	syncDirectory(path)
	if db, err = shrinkIfSparse(db, path, names); err != nil {
		return nil, fmt.Errorf("failed to open %s: %w", path, err)
	}
	t := &Table{
		room:    room{raise: o.RaiseMaxBytes, account: o.Account, deltas: make(map[string]int64)},
		path:    path,
		names:   names,
		now:     o.Now,
		decoded: o.Decoded,
		db:      db,
		stale:   true, // the previous process may have been killed
		wake:    make(chan struct{}, 1),
		done:    make(chan struct{}),
		failed:  make(chan struct{}),
		touched: make(map[string][]byte),
		commit:  (*bbolt.Tx).Commit,
	}
	t.room.max.Store(o.MaxBytes)
	switch {
	case o.CacheBytes == 0:
		t.cache = newCache(defaultCacheBytes)
	case o.CacheBytes > 0:
		t.cache = newCache(o.CacheBytes)
	}
	if err := t.openRoom(); err != nil {
		return nil, errors.Join(fmt.Errorf("failed to open %s: %w", path, err), db.Close())
	}
	t.requests.New = func() any { return &request{done: make(chan struct{}, 1)} }
	go t.run()
	return t, nil
}

// syncDirectory makes the name of a new file durable. Systems that cannot sync a
// directory do not need it.
func syncDirectory(path string) {
	if dir, err := os.Open(filepath.Dir(path)); err == nil {
		_ = dir.Sync()
		_ = dir.Close()
	}
}

// Close ends the table: it waits until all queued operations are committed, and closes
// the file. If ctx ends first, it answers the operations of which no commit has begun
// with ErrClosed. In any case the file is closed when Close returns.
func (t *Table) Close(ctx context.Context) error {
	t.mu.Lock()
	t.closed = true
	t.mu.Unlock()
	t.signal()
	select {
	case <-t.done:
		return t.closeErr
	case <-ctx.Done():
	}
	t.mu.Lock()
	t.abandon = true
	t.mu.Unlock()
	t.signal()
	<-t.done
	if t.closeErr != nil {
		return t.closeErr
	}
	return fmt.Errorf("failed to finish all writes: %w", ctx.Err())
}

// signal wakes the writer; several signals are coalesced into one.
func (t *Table) signal() {
	select {
	case t.wake <- struct{}{}:
	default:
	}
}

// separator is between partition and sort key. As keys have no control characters, it
// occurs in neither and is less than all their characters. So storage keys of a
// partition have the order of the sort keys.
const separator = 0

func appendStorageKey(dst []byte, k table.Key) []byte {
	dst = append(dst, k.Partition...)
	dst = append(dst, separator)
	return append(dst, k.Sort...)
}

// The expiry bucket is the index of expiring items in the order in which they
// expire: its keys are the expiry in seconds, 8 bytes big-endian, and the
// storage key. It changes in the transaction that changes the item.
const expiryKeyPrefix = 8

func appendExpiryKey(dst []byte, expires time.Time, storageKey []byte) []byte {
	dst = binary.BigEndian.AppendUint64(dst, uint64(expires.Unix()))
	return append(dst, storageKey...)
}
