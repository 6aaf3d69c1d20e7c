package bolt

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"os"
	"runtime/debug"
	"time"

	"go.etcd.io/bbolt"
)

// advice is what helps against a file that is damaged.
const advice = "put a backup in its place, or move it away to begin with an empty database (agents come back by themselves, phones have to pair again)"

// checkWhole finds a file that is cut off or has holes, after a full disk or an interrupted copy.
// bbolt reads it through a memory map, where a missing page ends the process without a word that
// helps. A file that is missing or empty is fine: it is about to be made.
func checkWhole(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return nil // bbolt says what is wrong, if anything is
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || info.Size() == 0 {
		return nil
	}
	need, err := neededSize(f)
	switch {
	case err != nil:
		return fmt.Errorf("it is damaged at its beginning, or no database of ours: %s", advice)
	case info.Size() < need:
		return fmt.Errorf("it is cut off: it has %d bytes and should have %d. Was the disk full, or a copy interrupted? If so, %s", info.Size(), need, advice)
	}
	readAhead(f, need)
	if !pagesAreSound(path) {
		return fmt.Errorf("some of its pages are damaged. Was a copy interrupted, or is the disk failing? If so, %s", advice)
	}
	return nil
}

// pagesAreSound walks over all keys. bbolt does so too when it opens a file for writing, but in a
// goroutine of its own, where a damaged page ends the process.
func pagesAreSound(path string) (sound bool) {
	db, err := bbolt.Open(path, fileMode, &bbolt.Options{ReadOnly: true, Timeout: time.Nanosecond})
	if err != nil {
		return true // another process has it, or the next Open says what is wrong
	}
	defer func() { _ = db.Close() }()
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() { _ = recover() }() // sound stays false; the value may quote keys
	return db.View(func(tx *bbolt.Tx) error {
		return tx.ForEach(func(_ []byte, b *bbolt.Bucket) error {
			var last []byte
			return b.ForEach(func(k, _ []byte) error {
				if bytes.Compare(last, k) >= 0 {
					return errors.New("keys are out of order")
				}
				last = k
				return nil
			})
		})
	}) == nil
}

// The layout of the first two pages of bbolt, each of which describes a state of the file. Numbers
// are in the order of the machine.
const (
	pageHeader   = 16
	metaLength   = 64
	metaChecksum = metaLength - 8
	metaMagic    = 0xED0CDAED
	// defaultPage is the size of a page on most machines, where the second state is looked for
	// if the first one does not say.
	defaultPage = 4096
)

var errNoMeta = errors.New("no page describes the file")

// neededSize is how long a file is at least, by the newer of its two states.
func neededSize(f io.ReaderAt) (int64, error) {
	first, page, ok := readMeta(f, 0)
	if !ok {
		page = defaultPage
	}
	second, size, also := readMeta(f, page)
	switch {
	case !ok && !also:
		return 0, errNoMeta
	case !ok || also && second.tx > first.tx:
		return second.pages * size, nil
	}
	return first.pages * page, nil
}

// meta is what counts of a state.
type meta struct {
	pages int64 // above the highest that is in use
	tx    uint64
}

func readMeta(f io.ReaderAt, at int64) (m meta, page int64, ok bool) {
	b := make([]byte, metaLength)
	if _, err := f.ReadAt(b, at+pageHeader); err != nil {
		return m, 0, false
	}
	order := binary.NativeEndian
	sum := fnv.New64a()
	sum.Write(b[:metaChecksum])
	if order.Uint32(b) != metaMagic || sum.Sum64() != order.Uint64(b[metaChecksum:]) {
		return m, 0, false
	}
	page = int64(order.Uint32(b[8:]))
	return meta{pages: int64(order.Uint64(b[40:])), tx: order.Uint64(b[48:])}, page, page >= 512 && page <= 64<<10
}
