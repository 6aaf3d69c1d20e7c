package bolt

import (
	"bytes"
	"errors"
	"fmt"
	"hash/fnv"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.etcd.io/bbolt"

	"blindpost/shared/table"
)

// sample is a small file with a tree of three levels, overflow pages, inline buckets, free pages and
// a stored list of them.
type sample struct {
	bytes []byte
	meta
	// These are page ids in the items bucket: its root, a branch below that, a leaf, and a leaf with overflow
	// pages.
	top, branch, leaf, long uint64
}

const (
	samplePage  = smallestPage
	sampleItems = 120
	// The order of the buckets in the root page.
	expiryAt, itemsAt, metaAt = 0, 1, 2
)

func sampleKey(i int) table.Key {
	return table.Key{Partition: "p", Sort: fmt.Sprintf("%04d%s", i, strings.Repeat("k", 60))}
}

func newSample(t testing.TB) sample {
	path := filepath.Join(t.TempDir(), "sample.db")
	db, err := bbolt.Open(path, fileMode, &bbolt.Options{PageSize: samplePage, NoSync: true})
	noError(t, err)
	noError(t, prepareFile(db, path, systemRenamer, nil))
	noError(t, db.Update(func(tx *bbolt.Tx) (err error) {
		for i := range sampleItems {
			size := 20
			if i == sampleItems-1 {
				size = 3 * samplePage
			}
			item := table.AppendItem(nil, secret(i, size), time.Time{})
			err = errors.Join(err, tx.Bucket(bucketItems).Put(appendStorageKey(nil, sampleKey(i)), item))
		}
		return err
	}))
	noError(t, db.Close())
	var s sample
	s.bytes, err = os.ReadFile(path)
	noError(t, err)
	s.meta, err = currentMeta(bytes.NewReader(s.bytes))
	noError(t, err)
	s.bytes = s.bytes[:s.size()]
	child := func(id uint64, i int) uint64 {
		if kindOf(s.page(id)) != kindBranch {
			t.Fatalf("page %d is no branch", id)
		}
		n := countOf(s.page(id))
		return elementAt(s.page(id), (i+n)%n).child
	}
	s.top = order.Uint64(s.bucket(itemsAt))
	s.branch = child(s.top, 0)
	s.leaf = child(s.branch, 1)
	s.long = child(child(s.top, -1), -1)
	return s
}

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (s sample) clone() sample { s.bytes = bytes.Clone(s.bytes); return s }

func (s sample) page(id uint64) []byte { return s.bytes[id*samplePage:] }

func (s sample) element(id uint64, i int) []byte { return s.page(id)[pageHeader+i*elementSize:] }

func (s sample) key(id uint64, i int) []byte { return elementAt(s.page(id), i).key(s.page(id)) }

func (s sample) bucket(i int) []byte { return elementAt(s.page(s.root), i).value(s.page(s.root)) }

// setMeta changes both meta pages and corrects their checksums.
func (s sample) setMeta(change func(m []byte)) {
	for id := range uint64(firstDataPage) {
		m := s.page(id)[pageHeader:]
		change(m)
		sum := fnv.New64a()
		sum.Write(m[:metaChecksum])
		order.PutUint64(m[metaChecksum:], sum.Sum64())
	}
}

func (s sample) write(t testing.TB) string {
	path := filepath.Join(t.TempDir(), "table.db")
	noError(t, os.WriteFile(path, s.bytes, fileMode))
	return path
}

// Open, Verify and Visit refuse each kind of damage, and leave the file unchanged. The offsets follow bbolt's
// layout. A page header has its kind at 8, its count at 10 and its overflow at 12. A branch element has its child
// at 8. A leaf element has its position at 4, its key size at 8 and its value size at 12.
func TestDamagedFileIsRefused(t *testing.T) {
	whole := newSample(t)
	if n, err := Verify(whole.write(t)); n != sampleItems || err != nil {
		t.Fatalf("Verify of the intact file = %d, %v, want %d", n, err, sampleItems)
	}
	put16 := order.PutUint16
	put32 := order.PutUint32
	put64 := order.PutUint64
	for name, damage := range map[string]func(s sample){
		"a branch points to itself":       func(s sample) { put64(s.element(s.top, 0)[8:], s.top) },
		"a branch points to its parent":   func(s sample) { put64(s.element(s.branch, 0)[8:], s.top) },
		"a branch points to a state":      func(s sample) { put64(s.element(s.branch, 0)[8:], 1) },
		"a branch points beyond the file": func(s sample) { put64(s.element(s.branch, 0)[8:], 1<<52) },
		"a leaf has two parents":          func(s sample) { put64(s.element(s.branch, 2)[8:], s.leaf) },
		"a level is left out":             func(s sample) { copy(s.element(s.top, 0)[8:16], s.element(s.branch, 0)[8:]) },
		"a branch is empty":               func(s sample) { put16(s.page(s.top)[10:], 0) },
		"a branch lacks its last child":   func(s sample) { s.page(s.branch)[10]-- },
		"a branch has a lower key":        func(s sample) { s.key(s.branch, 1)[20]-- },
		"a leaf is empty":                 func(s sample) { put16(s.page(s.leaf)[10:], 0) },
		"the root is empty":               func(s sample) { put16(s.page(s.root)[10:], 0) },
		"a leaf lacks its last item":      func(s sample) { s.page(s.leaf)[10]-- },
		"a count is huge":                 func(s sample) { put16(s.page(s.leaf)[10:], math.MaxUint16) },
		"a leaf is called a branch":       func(s sample) { put16(s.page(s.leaf)[8:], kindBranch) },
		"a leaf is called a free list":    func(s sample) { put16(s.page(s.leaf)[8:], kindFreeList) },
		"a page has another number":       func(s sample) { s.page(s.leaf)[0]++ },
		"an overflow is huge":             func(s sample) { put32(s.page(s.leaf)[12:], math.MaxUint32) },
		"an overflow is too large":        func(s sample) { put32(s.page(s.leaf)[12:], 1) },
		"an overflow is too small":        func(s sample) { put32(s.page(s.long)[12:], 1) },
		"a key lies elsewhere":            func(s sample) { put32(s.element(s.leaf, 1)[4:], 1<<30) },
		"a key is huge":                   func(s sample) { put32(s.element(s.leaf, 1)[8:], math.MaxUint32) },
		"a value is huge":                 func(s sample) { put32(s.element(s.long, countOf(s.page(s.long))-1)[12:], 1<<30) },
		"keys are out of order":           func(s sample) { s.key(s.leaf, 1)[0] = 'a' },
		"a key belongs to the next leaf":  func(s sample) { s.key(s.leaf, countOf(s.page(s.leaf))-1)[0] = 'z' },
		"an item is called a bucket":      func(s sample) { put32(s.element(s.leaf, 1), flagBucket) },
		"a bucket is called an item":      func(s sample) { put32(s.element(s.root, itemsAt), 0) },
		"a bucket contains the root":      func(s sample) { put64(s.bucket(itemsAt), s.root) },
		"a bucket has no root":            func(s sample) { put64(s.bucket(itemsAt), 0) },
		"an inline bucket is a branch":    func(s sample) { put16(s.bucket(metaAt)[bucketHeader+8:], kindBranch) },
		"an inline bucket is too short":   func(s sample) { put16(s.bucket(expiryAt)[bucketHeader+10:], 9) },
		"the items have another name":     func(s sample) { s.key(s.root, itemsAt)[4]++ },
		"the format has another name":     func(s sample) { s.key(s.root, metaAt)[3]++ },
		"a page in use is listed as free": func(s sample) { put64(s.element(s.freeList, 0), s.leaf) },
		"the free list is huge": func(s sample) {
			put16(s.page(s.freeList)[10:], math.MaxUint16)
			put64(s.element(s.freeList, 0), 1<<40)
		},
		"the root is beyond the file": func(s sample) { s.setMeta(func(m []byte) { put64(m[16:], s.pages) }) },
		"the length wraps around":     func(s sample) { s.setMeta(func(m []byte) { put64(m[40:], 1<<54+s.pages) }) },
		"pages have no size":          func(s sample) { s.setMeta(func(m []byte) { put32(m[8:], 0) }) },
	} {
		t.Run(name, func(t *testing.T) {
			s := whole.clone()
			damage(s)
			path := s.write(t)
			_, opened := Open(path, Options{})
			_, verified := Verify(path)
			visited := Visit(ctx, path, time.Now(), func(table.Item) error { return nil })
			for _, err := range []error{opened, verified, visited} {
				if err == nil || !strings.Contains(err.Error(), " damaged") || !strings.Contains(err.Error(), advice) {
					t.Errorf("Open, Verify or Visit = %v, want an error about damage, with advice", err)
				}
			}
			now, _ := os.ReadFile(path)
			if left, _ := filepath.Glob(path + "*"); len(left) != 1 || !bytes.Equal(now, s.bytes) {
				t.Errorf("the file has changed, or other files were created: %q", left)
			}
		})
	}
}

// One damaged item does not keep a relay from serving all others, but a backup must have none.
func TestDamagedItem(t *testing.T) {
	s := newSample(t)
	elementAt(s.page(s.leaf), 0).value(s.page(s.leaf))[0] = 0xff
	partition, sort, _ := strings.Cut(string(s.key(s.leaf, 0)), "\x00")
	path := s.write(t)
	_, verified := Verify(path)
	tbl := openWith(t, path, Options{})
	defer closeTable(t, tbl)
	_, got := tbl.Get(ctx, table.Key{Partition: partition, Sort: sort})
	_, queried := tbl.Query(ctx, table.Query{Partition: partition})
	for _, err := range []error{verified, got, queried, tbl.Scan(ctx, "", func(table.Item) error { return nil })} {
		if err == nil || !strings.Contains(err.Error(), advice) {
			t.Errorf("reading the damaged item gave %v, want an error with advice", err)
		}
	}
	_, err := tbl.Get(ctx, sampleKey(0))
	noError(t, err)
}

func TestEmptyFileIsNoBackup(t *testing.T) {
	if _, err := Verify(sample{}.write(t)); !errors.Is(err, errNoMeta) {
		t.Errorf("Verify = %v, want errNoMeta", err)
	}
}

// A crash may tear the first meta page, whose page size locates the second.
func TestSecondStateIsFoundWithAnyPageSize(t *testing.T) {
	s := newSample(t)
	clear(s.page(0)[:samplePage])
	if _, err := Verify(s.write(t)); err != nil {
		t.Error(err)
	}
}

// The check is stricter than bbolt's own. It must still pass whatever bbolt writes.
func TestHealthyFilesPass(t *testing.T) {
	for seed := range uint64(4) {
		random := rand.New(rand.NewPCG(seed, 0))
		db, err := openDatabase(filepath.Join(t.TempDir(), "t.db"), bbolt.Options{
			PageSize: samplePage, NoSync: true, NoGrowSync: true, NoFreelistSync: seed%2 == 0,
		})
		noError(t, err)
		// Each round puts or deletes a random range of keys of varied sizes, and then checks the file.
		for round := range 50 {
			noError(t, db.Update(func(tx *bbolt.Tx) error {
				b, err := tx.CreateBucketIfNotExists(bucketItems)
				noError(t, err)
				b.FillPercent = 0.1 + 0.9*random.Float64()
				from, n := random.IntN(1000), random.IntN(200)
				deleting := random.IntN(2) == 0
				if round%25 == 24 { // all, or nearly all
					from = random.IntN(3)
					n = 1200
					deleting = true
				}
				for i := from; i < from+n; i++ {
					k := fmt.Appendf(nil, "%04d%*s", i, i%7*i%150, "")
					if deleting {
						noError(t, b.Delete(k))
					} else {
						noError(t, b.Put(k, make([]byte, random.IntN(1<<random.IntN(12)))))
					}
				}
				return nil
			}))
			m, err := checkLength(db.file)
			noError(t, err)
			if err := checkPages(db.file, m); err != nil {
				t.Fatalf("seed %d, round %d: checkPages = %v, want nil", seed, round, err)
			}
		}
		noError(t, db.Close())
	}
}

// FuzzDamage overwrites two places of a file. If the check passes it, bbolt must find nothing wrong
// either, also after it has changed every leaf.
func FuzzDamage(f *testing.F) {
	whole := newSample(f)
	for _, id := range []uint64{whole.root, whole.top, whole.branch, whole.leaf, whole.long, whole.freeList} {
		for _, at := range []uint16{10, 12, 24} {
			f.Add(uint8(id), at, []byte{byte(id)}, uint8(0), uint16(0), []byte{})
		}
	}
	f.Add(uint8(0), uint16(pageHeader+40), []byte{0xff}, uint8(whole.leaf), uint16(samplePage-1), []byte{1})
	f.Add(uint8(whole.long+1), uint16(0), []byte("only a value"), uint8(0), uint16(0), []byte{})
	f.Fuzz(func(t *testing.T, page uint8, at uint16, b []byte, page2 uint8, at2 uint16, b2 []byte) {
		s := whole.clone()
		copy(s.page(uint64(page) % s.pages)[at%samplePage:], b)
		copy(s.page(uint64(page2) % s.pages)[at2%samplePage:], b2)
		s.setMeta(func([]byte) {})
		file := bytes.NewReader(s.bytes)
		m, err := currentMeta(file)
		if err != nil || m.size() > file.Size() {
			return
		}
		if err := checkPages(file, m); err != nil {
			if _, ok := errors.AsType[*pageError](err); !ok {
				t.Fatalf("the check has read outside the file: %v", err)
			}
			return
		}
		path := s.write(t)
		_, _ = Verify(path) // must not hang or panic
		db, err := openDatabase(path, bbolt.Options{NoSync: true, NoGrowSync: true, NoFreelistSync: true})
		noError(t, err)
		defer db.Close()
		noError(t, db.Update(func(tx *bbolt.Tx) error {
			items := tx.Bucket(bucketItems)
			for i := 0; items != nil && i < sampleItems; i += 2 {
				noError(t, items.Delete(appendStorageKey(nil, sampleKey(i))))
			}
			return nil
		}))
		m, err = checkLength(db.file)
		noError(t, err)
		noError(t, checkPages(db.file, m))
		noError(t, db.Close())
		db, err = openDatabase(path, db.options) // it panics if its own walk finds a fault
		noError(t, err)
		noError(t, db.Close())
	})
}
