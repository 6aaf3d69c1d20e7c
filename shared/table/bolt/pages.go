package bolt

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math"
)

// bbolt trusts its file: a page that points to itself makes it allocate without end, and a wrong
// length makes it panic in a goroutine of its own. Its Tx.Check has the same faults. So this file
// reads the pages without bbolt, and checks each number before it uses it.
//
// A node of the B+ tree is a header, a table of elements, and their keys and values without gaps.
// It takes one page and as many "overflow" pages after it as it needs.
const (
	pageHeader   = 16 // id (8 bytes), kind (2), count of elements (2), overflow (4)
	elementSize  = 16
	bucketHeader = 16 // root page (8 bytes), sequence (8); with root 0 the only leaf follows inline

	kindBranch   = 0x01
	kindLeaf     = 0x02
	kindFreeList = 0x10
	flagBucket   = 0x01

	firstDataPage = 2
	noFreeList    = math.MaxUint64
)

// Limits of the walk, far above real use: a node has a few items of at most 400 KB, and a tree of a
// million namespaces has six levels.
const (
	maxDepth     = 100
	maxWalkBytes = 64 << 20 // of all nodes from the root to a leaf
)

var order = binary.NativeEndian

// pageError says what is wrong with a page. It quotes no key and no value.
type pageError struct {
	page uint64
	what string
}

func (e *pageError) Error() string { return fmt.Sprintf("page %d %s", e.page, e.what) }

// pageWalk reads each page in use once. It needs one bit per page, and one node per level.
type pageWalk struct {
	file io.ReaderAt
	meta
	seen    []uint64
	buffers [maxDepth][]byte
	held    uint64 // bytes in buffers
}

// tree is the state of the walk through one bucket.
type tree struct {
	onlyBuckets bool   // the root bucket holds no plain values
	inline      bool   // an inline bucket holds no buckets
	leafDepth   int    // 0 until the first leaf
	last        []byte // the highest key so far
}

// checkPages returns a *pageError if bbolt cannot safely read and change the file that m describes,
// or the error of a read. The file must be as long as m says.
func checkPages(f io.ReaderAt, m meta) error {
	w := &pageWalk{file: f, meta: m, seen: make([]uint64, m.pages/64+1)}
	if err := w.node(m.root, 1, &tree{onlyBuckets: true}, nil); err != nil {
		return err
	}
	if m.freeList == noFreeList {
		return nil
	}
	return w.storedFreeList()
}

// claim marks a page as used, and fails if it already is.
func (w *pageWalk) claim(id uint64) error {
	if id < firstDataPage || id >= w.pages {
		return &pageError{id, "is outside the data"}
	}
	word := &w.seen[id/64]
	bit := uint64(1) << (id % 64)
	if *word&bit != 0 {
		return &pageError{id, "is used twice"}
	}
	*word |= bit
	return nil
}

// read claims and returns a page with its overflow, valid until the next read at that depth.
func (w *pageWalk) read(id uint64, depth int) ([]byte, error) {
	if err := w.claim(id); err != nil {
		return nil, err
	}
	b, err := w.fill(id, depth, w.pageSize)
	if err != nil {
		return nil, err
	}
	if order.Uint64(b) != id {
		return nil, &pageError{id, "has the number of another page"}
	}
	overflow := uint64(order.Uint32(b[12:]))
	if overflow == 0 {
		return b, nil
	}
	if overflow >= w.pages-id {
		return nil, &pageError{id, "is longer than the file"}
	}
	for next := id + 1; next <= id+overflow; next++ {
		if err := w.claim(next); err != nil {
			return nil, err
		}
	}
	return w.fill(id, depth, (overflow+1)*w.pageSize)
}

func (w *pageWalk) fill(id uint64, depth int, size uint64) ([]byte, error) {
	if depth >= maxDepth {
		return nil, &pageError{id, "is too deep in the tree"}
	}
	if has := uint64(len(w.buffers[depth])); has < size {
		w.held += size - has
		if w.held > maxWalkBytes {
			return nil, &pageError{id, "is too long"}
		}
		w.buffers[depth] = make([]byte, size)
	}
	b := w.buffers[depth][:size]
	if _, err := w.file.ReadAt(b, int64(id*w.pageSize)); err != nil {
		return nil, fmt.Errorf("failed to read page %d: %w", id, err)
	}
	return b, nil
}

// node checks a page and all below it. first is the key that its parent has for it, nil for a root.
func (w *pageWalk) node(id uint64, depth int, t *tree, first []byte) error {
	b, err := w.read(id, depth)
	if err != nil {
		return err
	}
	size, ok := nodeSize(b)
	if !ok || uint64(len(b))-size > w.pageSize {
		return &pageError{id, "has a wrong kind, count or length"}
	}
	n := countOf(b)
	// A write finds a child in its parent by the first key. With another key there, it would add
	// the child a second time.
	if first != nil && (n == 0 || !bytes.Equal(elementAt(b, 0).key(b), first)) {
		return &pageError{id, "does not begin with the key that its parent has"}
	}
	if kindOf(b) == kindLeaf {
		return w.leaf(id, b, depth, t)
	}
	for i := range n {
		e := elementAt(b, i)
		if err := w.node(e.child, depth+1, t, e.key(b)); err != nil {
			return err
		}
	}
	return nil
}

// leaf checks a leaf that has passed nodeSize, and the buckets in it.
func (w *pageWalk) leaf(id uint64, b []byte, depth int, t *tree) error {
	if t.leafDepth != 0 && t.leafDepth != depth {
		return &pageError{id, "is on a wrong level of the tree"}
	}
	t.leafDepth = depth
	last := t.last
	for i := range countOf(b) {
		e := elementAt(b, i)
		if bytes.Compare(last, e.key(b)) >= 0 {
			return &pageError{id, "has keys out of order"}
		}
		last = e.key(b)
		switch {
		case e.flags == 0 && !t.onlyBuckets:
		case e.flags == flagBucket && !t.inline:
			if err := w.bucket(id, e.value(b), depth+1); err != nil {
				return err
			}
		default:
			return &pageError{id, "has an element of a wrong kind"}
		}
	}
	t.last = append(t.last[:0], last...)
	return nil
}

// bucket checks the bucket that a value in page id describes.
func (w *pageWalk) bucket(id uint64, value []byte, depth int) error {
	if len(value) == bucketHeader {
		return w.node(order.Uint64(value), depth, &tree{}, nil)
	}
	if len(value) >= bucketHeader+pageHeader && order.Uint64(value) == 0 {
		b := value[bucketHeader:]
		if size, ok := nodeSize(b); ok && size == uint64(len(b)) && kindOf(b) == kindLeaf {
			return w.leaf(id, b, depth, &tree{inline: true})
		}
	}
	return &pageError{id, "has a malformed bucket"}
}

// storedFreeList checks that no page in the list of free pages is in use. We store no such list, but
// a new file has one, and so has a file that bbolt's own tool has compacted.
func (w *pageWalk) storedFreeList() error {
	b, err := w.read(w.freeList, 0)
	if err != nil {
		return err
	}
	n := uint64(countOf(b))
	ids := b[pageHeader:]
	if n == math.MaxUint16 { // a larger count is stored before the ids
		n = order.Uint64(ids)
		ids = ids[8:]
	}
	if kindOf(b) != kindFreeList || n > uint64(len(ids)/8) {
		return &pageError{w.freeList, "is not a list of free pages"}
	}
	for i := range n {
		if err := w.claim(order.Uint64(ids[8*i:])); err != nil {
			return err
		}
	}
	return nil
}

func kindOf(node []byte) uint16 { return order.Uint16(node[8:]) }
func countOf(node []byte) int   { return int(order.Uint16(node[10:])) }

// element is an entry in the table of a node.
type element struct {
	at, keyEnd, end uint64 // offsets in the node: the key is [at, keyEnd) and the value [keyEnd, end)
	flags           uint32 // in a leaf
	child           uint64 // in a branch
}

func (e element) key(node []byte) []byte   { return node[e.at:e.keyEnd] }
func (e element) value(node []byte) []byte { return node[e.keyEnd:e.end] }

func elementAt(node []byte, i int) (e element) {
	offset := pageHeader + i*elementSize
	b := node[offset : offset+elementSize]
	var valueSize uint64
	if kindOf(node) == kindLeaf {
		e.flags = order.Uint32(b)
		valueSize = uint64(order.Uint32(b[12:]))
		b = b[4:]
	} else {
		e.child = order.Uint64(b[8:])
	}
	e.at = uint64(offset) + uint64(order.Uint32(b))
	e.keyEnd = e.at + uint64(order.Uint32(b[4:]))
	e.end = e.keyEnd + valueSize
	return e
}

// nodeSize returns how many bytes of b a branch or leaf uses. If ok, all its elements are within b.
// As they must follow each other without gaps, a count that is too small is found too, which would
// lose items silently.
func nodeSize(b []byte) (size uint64, ok bool) {
	kind := kindOf(b)
	n := countOf(b)
	size = uint64(pageHeader + n*elementSize)
	if (kind != kindBranch && kind != kindLeaf) || size > uint64(len(b)) {
		return 0, false
	}
	if n == 0 {
		return size, kind == kindLeaf && (len(b) < pageHeader+elementSize || elementAt(b, 0).end == pageHeader)
	}
	for i := range n {
		e := elementAt(b, i)
		if e.at != size || e.keyEnd == e.at || e.end > uint64(len(b)) {
			return 0, false
		}
		size = e.end
	}
	return size, true
}
