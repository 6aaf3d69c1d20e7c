package core

import (
	"fmt"
	"strings"
	"testing"

	"blindpost/shared/table"
)

func TestRecordKeepsWhatItIsGiven(t *testing.T) {
	c := &Conn{ID: "c", At: noon, memberLeft: true}
	c.Done()
	same(t, "attributes without a frame", len(c.attrs()), 3)
	for i := range 2 * (maxDone + 2) {
		c.frame = fmt.Sprint(i / 2)
		c.Done()
	}
	c.frame = ""
	same(t, "frames", strings.Join(c.done, " "), "2 3 4 5 6 7 8 9 10 11")
	c.kept = c.attrs()
	same(t, "the record", connFrom("c", table.Item{Attrs: c.kept}), c)
}
