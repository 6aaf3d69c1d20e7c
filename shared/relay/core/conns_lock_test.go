package core

import "testing"

// A second release would let a third handler in beside the second.
func TestMemberOfAnEndedConnectionIsReleasedOnce(t *testing.T) {
	releases := 0
	_, release, _ := readLocked(func() { releases++ }, func() (*Conn, error) { return nil, nil })
	release()
	same(t, "releases", releases, 1)
}
