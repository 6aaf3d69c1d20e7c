package bolt

import "testing"

// A stamp is current as long as its item is known to be unchanged. A commit may become visible at any moment
// between block and settle, which the writer calls before and after it, so no stamp may be current in that time.
func TestNoStampIsCurrentDuringACommit(t *testing.T) {
	c := newCache(1 << 20)
	k := []byte("k")
	before := c.stamp(k)
	if !before.Current() {
		t.Fatal("a new stamp is not current")
	}
	c.block(k)
	during := c.stamp(k)
	if before.Current() || during.Current() {
		t.Error("a stamp is current during the commit")
	}
	c.settle("k", []byte("2"))
	if before.Current() || during.Current() || !c.stamp(k).Current() {
		t.Error("after the commit, only a new stamp may be current")
	}
	if (*cache)(nil).stamp(k).Current() {
		t.Error("a stamp is current without a cache that bumps it")
	}
}
