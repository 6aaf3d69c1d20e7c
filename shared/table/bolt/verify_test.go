package bolt

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/shared/table"
)

func TestVisit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tbl := temporary(t, Options{})
		expiring := put(1)
		expiring.Expires = time.Now().Add(time.Hour)
		noError(t, tbl.Transact(ctx, []table.Op{put(2), expiring, put(0)}))
		var seen []table.Key
		visit := func() error {
			return Visit(ctx, tbl.path, time.Now().Add(2*time.Hour), func(it table.Item) error {
				seen = append(seen, it.Key)
				return nil
			})
		}
		if err := visit(); !errors.Is(err, ErrInUse) {
			t.Errorf("while the table is open: Visit = %v, want ErrInUse", err)
		}
		closeTable(t, tbl)
		before, _ := os.ReadFile(tbl.path)
		if err := visit(); err != nil || !slices.Equal(seen, []table.Key{key(0), key(2)}) {
			t.Errorf("visited %v: %v, want items 0 and 2", seen, err)
		}
		if after, err := os.ReadFile(tbl.path); err != nil || !bytes.Equal(before, after) {
			t.Errorf("the file has changed: %v", err)
		}
	})
}
