package bolt

import (
	"bytes"
	"errors"
	"fmt"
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

func TestVerifyFileAgreesWithVerify(t *testing.T) {
	damagedPages := newSample(t)
	for id := range uint64(len(damagedPages.bytes)/samplePage - firstDataPage) {
		clear(damagedPages.page(id + firstDataPage)[:samplePage])
	}
	for name, s := range map[string]sample{"whole": newSample(t), "empty": {}, "damaged": damagedPages} {
		path := s.write(t)
		want, wantErr := Verify(path)
		f, err := os.Open(path)
		noError(t, err)
		_ = os.Remove(path) // Windows keeps the name of an open file
		got, err := VerifyFile(f)
		if got != want || (err == nil) != (name == "whole") || fmt.Sprint(errors.Unwrap(err)) != fmt.Sprint(errors.Unwrap(wantErr)) {
			t.Errorf("%s: VerifyFile = %d, %v; want %d, %v", name, got, err, want, wantErr)
		}
	}
}
