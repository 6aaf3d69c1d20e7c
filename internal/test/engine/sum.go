package engine

import (
	"log/slog"
	"math"
	"math/bits"
	"reflect"
	"sync"
	"time"

	"blindpost/internal/util/keylock"
)

// sum is a hash. It is the same in each run of the program, so a search is too. Sums are added
// where the order does not matter.
type sum uint64

// and mixes further hashes into s, in order.
func (s sum) and(more ...sum) sum {
	for _, n := range more {
		hi, lo := bits.Mul64(uint64(s)^0xa0761d6478bd642f, 0xe7037ed1a0b428db)
		hi, lo = bits.Mul64(hi^lo^uint64(n), 0x9e3779b97f4a7c15)
		s = sum(hi ^ lo)
	}
	return s
}

func sumText[T string | []byte](text T) sum {
	s := sum(len(text))
	word := sum(0)
	for i := range len(text) {
		word = word<<8 | sum(text[i])
		if i%8 == 7 {
			s = s.and(word)
		}
	}
	return s.and(word)
}

// sumOf is the hash of values and of all that they point to.
func sumOf(values ...any) (s sum) {
	var d deepHasher
	for _, v := range values {
		s = s.and(d.sum(reflect.ValueOf(v)))
	}
	return s
}

// deepHasher hashes values by reflection, including unexported fields. A new cache in the relay
// therefore becomes part of the state without a change here.
type deepHasher struct {
	// seen has the sum behind each visited pointer, 0 while it is being read. The parts of the relay
	// share one another, so following every path would take exponential time.
	seen  map[pointer]sum
	order []pointer // the keys of seen, oldest first
	locks sum       // hashed separately, because a handler cannot read data from a lock
}

type pointer struct {
	to reflect.Type
	at uintptr
}

func (d *deepHasher) sum(v reflect.Value) (s sum) {
	switch k := v.Kind(); {
	case v.CanInt():
		return sum(v.Int())
	case v.CanUint():
		return sum(v.Uint())
	case v.CanFloat():
		return sum(math.Float64bits(v.Float()))
	case k == reflect.Bool && v.Bool():
		return 1
	case k == reflect.String:
		return sumText(v.String())
	case k == reflect.Interface:
		return d.sum(v.Elem())
	case k == reflect.Pointer && !v.IsNil():
		return d.pointer(v)
	case k == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8:
		return sumText(v.Bytes())
	case k == reflect.Slice, k == reflect.Array:
		s = sum(v.Len())
		for i := range v.Len() {
			if el := v.Index(i); !el.IsZero() {
				s = s.and(sum(i), d.sum(el))
			}
		}
	case k == reflect.Map:
		for it := v.MapRange(); it.Next(); {
			n := len(d.order)
			s += d.sum(it.Key()).and(d.sum(it.Value()))
			// Entries come in random order, so none may depend on what another has visited.
			for _, p := range d.order[n:] {
				delete(d.seen, p)
			}
			d.order = d.order[:n]
		}
	case k == reflect.Struct && v.Type() != reflect.TypeFor[sync.Mutex]():
		for i := range v.NumField() {
			f := v.Field(i)
			if f.Kind() == reflect.UnsafePointer { // of an atomic.Pointer[T], which begins with [0]*T
				f = reflect.NewAt(v.Field(0).Type().Elem().Elem(), f.UnsafePointer())
			}
			s = s.and(d.sum(f))
		}
	}
	return s
}

func (d *deepHasher) pointer(v reflect.Value) sum {
	switch v.Type() {
	case reflect.TypeFor[*Engine](), reflect.TypeFor[*process](), reflect.TypeFor[*slog.Logger](), reflect.TypeFor[*time.Location]():
		return 0
	case reflect.TypeFor[*keylock.Set]():
		d.locks = d.locks.and(d.sum(v.Elem()))
		return 0
	}
	p := pointer{v.Type(), v.Pointer()}
	if s, ok := d.seen[p]; ok {
		return s
	}
	if d.seen == nil {
		d.seen = map[pointer]sum{}
	}
	d.seen[p] = 0
	d.order = append(d.order, p)
	s := d.sum(v.Elem()).and(1)
	d.seen[p] = s
	return s
}
