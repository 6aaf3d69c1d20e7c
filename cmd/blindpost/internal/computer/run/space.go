package run

// fullMargin is the free space below which a large file system counts as full. File systems refuse writes before
// their last block is used, because they keep room for metadata and allocate in larger units.
const fullMargin = 4 << 20

// space describes a file system in bytes. Its size is 0 if that is unknown.
type space struct {
	size uint64
	// usable is the free space that this user may fill.
	usable uint64
}

// isFull reports whether so little is left that a write may have been refused.
func (s space) isFull() bool {
	return s.usable < min(fullMargin, s.size/100)
}
