package bolt

import (
	"errors"
	"iter"
	"reflect"

	"go.etcd.io/bbolt"
)

var errFreeList = errors.New("this version of bbolt has an unsupported freelist structure")

// freeList is the set of pages that bbolt considers free. It includes those that only a reader or the older meta page
// still reaches. Only the writer may use it, and only until the next commit, after which bbolt may have another set.
//
// bbolt has no API for this. Tx.Page answers for one page and reads it, so asking for all reads the
// whole file while every write waits. This reads bbolt's internal set by reflection instead. A test
// compares the two, and Scrub still asks Tx.Page about each page that it overwrites.
type freeList struct{ set reflect.Value }

func freeListOf(db *bbolt.DB) (freeList, error) {
	set := reflect.ValueOf(db)
	for _, field := range []string{"freelist", "cache"} {
		for set.Kind() == reflect.Pointer || set.Kind() == reflect.Interface {
			set = set.Elem()
		}
		if set.Kind() != reflect.Struct {
			return freeList{}, errFreeList
		}
		set = set.FieldByName(field)
	}
	if set.Kind() != reflect.Map || set.Type().Key().Kind() != reflect.Uint64 {
		return freeList{}, errFreeList
	}
	return freeList{set}, nil
}

func (l freeList) count() int { return l.set.Len() }

func (l freeList) has(id int) bool {
	return l.set.MapIndex(reflect.ValueOf(id).Convert(l.set.Type().Key())).IsValid()
}

// all yields the pages in no particular order.
func (l freeList) all() iter.Seq[int] {
	return func(yield func(int) bool) {
		for id := range l.set.Seq() {
			if !yield(int(id.Uint())) {
				return
			}
		}
	}
}

// freePages says which pages of the file are free in the state that a write transaction sees. What is beyond the last
// page of that state is free too: a process that was killed may have written there.
type freePages struct {
	list       freeList
	statePages int
	filePages  int
}

func (d *database) freePages(tx *bbolt.Tx) (freePages, error) {
	info, err := d.file.Stat()
	if err != nil {
		return freePages{}, err
	}
	list, err := freeListOf(d.DB)
	if err != nil {
		return freePages{}, err
	}
	page := int64(d.Info().PageSize)
	return freePages{list: list, statePages: int(tx.Size() / page), filePages: int(info.Size() / page)}, nil
}

// sorted returns all free pages in ascending order.
func (f freePages) sorted() []int {
	isListed := make([]bool, f.statePages) // quicker than sorting
	for id := range f.list.all() {
		if id < f.statePages {
			isListed[id] = true
		}
	}
	ids := make([]int, 0, f.list.count())
	for id := range f.filePages {
		if id >= f.statePages || isListed[id] {
			ids = append(ids, id)
		}
	}
	return ids
}

// among returns those of the pages that are free. A page that compaction has cut off the file is not.
func (f freePages) among(ids []int) []int {
	free := make([]int, 0, len(ids))
	for _, id := range ids {
		if id < f.filePages && (id >= f.statePages || f.list.has(id)) {
			free = append(free, id)
		}
	}
	return free
}
