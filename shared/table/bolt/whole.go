package bolt

import (
	"bytes"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"io/fs"
	"math"
	"os"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

// advice tells the operator what to do about a damaged file.
const advice = "put a backup in its place, or move it away to begin with an empty database (agents reconnect automatically, phones have to pair again)"

// ErrInUse says that another process holds the file.
var ErrInUse = errors.New("another process is using it: end that one first, or choose another folder")

var errNoMeta error = &damageError{problem: errors.New("it is damaged at its beginning, or not a Blindpost database")}

// damageError says what is wrong with a file, and advises the operator of a relay whose database it is.
type damageError struct {
	problem  error
	question string // about the likely cause, if there is one
}

func (e *damageError) Error() string {
	if e.question == "" {
		return fmt.Sprintf("%v: %s", e.problem, advice)
	}
	return fmt.Sprintf("%v. %s If so, %s", e.problem, e.question, advice)
}

func (e *damageError) Unwrap() error { return e.problem }

// Problem is the error without the advice. `admin restore` prints it, because the advice is wrong for a backup.
func (e *damageError) Problem() string { return e.problem.Error() }

// damaged returns the error for a file that is partly corrupt.
func damaged(cause error) error {
	return &damageError{
		problem:  fmt.Errorf("some of its pages are damaged (%w)", cause),
		question: "Was a copy interrupted, or is the disk failing?",
	}
}

// checkIntegrity detects a truncated or damaged file. bbolt reads through a memory map, where such
// a file would crash the process without a useful message. A missing or empty file is fine, because
// it is about to be created.
func checkIntegrity(path string, lockTimeout time.Duration) error {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) || (err == nil && info.Size() == 0) {
		return nil
	}
	db, err := openChecked(path, lockTimeout)
	if err != nil {
		return err
	}
	return db.Close()
}

// openChecked opens a file for reading, and checks all its pages. Opened in this way, bbolt reads
// only the two meta pages, and its lock keeps writers away during the check.
func openChecked(path string, lockTimeout time.Duration) (*database, error) {
	db, err := openDatabase(path, bbolt.Options{ReadOnly: true, Timeout: lockTimeout})
	if errors.Is(err, bolterrors.ErrTimeout) {
		return nil, ErrInUse
	}
	if err != nil {
		// bbolt's errors for a short or foreign file do not say what to do.
		if f, errOpen := os.Open(path); errOpen == nil {
			defer f.Close()
			if _, errLength := checkLength(f); errLength != nil {
				return nil, errLength
			}
		}
		return nil, err
	}
	if err := db.isAt(path); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	if err := checkFile(db.file); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

// checkFile checks the length and all pages of a file that nobody writes.
func checkFile(f *os.File) error {
	m, err := checkLength(f)
	if err != nil {
		return err
	}
	readAhead(f, m.size())
	err = checkPages(f, m)
	if _, ok := errors.AsType[*pageError](err); ok {
		return damaged(err)
	}
	return err
}

// checkLength returns the file's current meta page, and fails if the file is shorter than that says.
func checkLength(f *os.File) (meta, error) {
	info, err := f.Stat()
	if err != nil {
		return meta{}, err
	}
	m, err := currentMeta(f)
	if err == nil && info.Size() < m.size() {
		err = &damageError{
			problem:  fmt.Errorf("it is cut off: it has %d bytes and should have %d", info.Size(), m.size()),
			question: "Was the disk full, or a copy interrupted?",
		}
	}
	return m, err
}

// The layout of bbolt's two meta pages, which begin the file and each describe one committed state.
// Numbers are in native byte order.
const (
	metaLength   = 64
	metaChecksum = metaLength - 8
	metaMagic    = 0xED0CDAED
	metaVersion  = 2

	smallestPage = 1 << 10
	largestPage  = 64 << 10
)

// meta holds the fields of a meta page that the checks need.
type meta struct {
	pageSize uint64
	pages    uint64 // one more than the highest page id in use
	root     uint64
	freeList uint64
	tx       uint64
}

// size returns the minimum length of the file.
func (m meta) size() int64 { return int64(m.pages * m.pageSize) }

func (m meta) plausible() bool {
	return m.pageSize >= smallestPage && m.pageSize <= largestPage && m.pageSize&(m.pageSize-1) == 0 &&
		m.pages <= math.MaxInt64/m.pageSize
}

// StartLength is how much of a file [CheckStart] needs: both meta pages, at the largest page size.
const StartLength = 2 * largestPage

// CheckStart returns an error if no database begins with these bytes.
func CheckStart(start []byte) error {
	_, err := currentMeta(bytes.NewReader(start))
	return err
}

// currentMeta returns the meta page that bbolt will use: the newer of those with a valid checksum.
func currentMeta(f io.ReaderAt) (meta, error) {
	m, ok := readMeta(f, 0)
	pageSize := m.pageSize
	// If the first meta page is invalid, the page size is unknown, so search for the second.
	for at := uint64(smallestPage); !ok && at <= largestPage; at *= 2 {
		m, ok = readMeta(f, at)
		pageSize = at
	}
	if second, also := readMeta(f, pageSize); also && second.tx > m.tx {
		m = second
	}
	if !ok || m.pageSize != pageSize || !m.plausible() {
		return meta{}, errNoMeta
	}
	return m, nil
}

func readMeta(f io.ReaderAt, at uint64) (m meta, ok bool) {
	b := make([]byte, metaLength)
	if _, err := f.ReadAt(b, int64(at)+pageHeader); err != nil {
		return m, false
	}
	sum := fnv.New64a()
	sum.Write(b[:metaChecksum])
	if order.Uint32(b) != metaMagic || order.Uint32(b[4:]) != metaVersion || sum.Sum64() != order.Uint64(b[metaChecksum:]) {
		return m, false
	}
	return meta{
		pageSize: uint64(order.Uint32(b[8:])),
		root:     order.Uint64(b[16:]),
		freeList: order.Uint64(b[32:]),
		pages:    order.Uint64(b[40:]),
		tx:       order.Uint64(b[48:]),
	}, true
}
