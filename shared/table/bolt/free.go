package bolt

import (
	"errors"
	"reflect"

	"go.etcd.io/bbolt"
)

var errFreeList = errors.New("this version of bbolt has an unsupported freelist structure")

// freeList returns the pages that bbolt considers free. Only the writer may call it.
//
// bbolt has no API for this. Tx.Page answers for one page and reads it, so asking for all reads the
// whole file while every write waits. This reads bbolt's internal set by reflection instead. A test
// compares the two, and Scrub still asks Tx.Page about each page that it overwrites.
func freeList(db *bbolt.DB) ([]int, error) {
	set := reflect.ValueOf(db)
	for _, field := range []string{"freelist", "cache"} {
		for set.Kind() == reflect.Pointer || set.Kind() == reflect.Interface {
			set = set.Elem()
		}
		if set.Kind() != reflect.Struct {
			return nil, errFreeList
		}
		set = set.FieldByName(field)
	}
	if set.Kind() != reflect.Map || set.Type().Key().Kind() != reflect.Uint64 {
		return nil, errFreeList
	}
	ids := make([]int, 0, set.Len())
	for id := range set.Seq() {
		ids = append(ids, int(id.Uint()))
	}
	return ids, nil
}
