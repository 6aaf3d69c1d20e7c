package bolt

import "testing"

// Readers of the file may see a commit before its keys are settled.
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
