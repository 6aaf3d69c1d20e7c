package table

import (
	"bytes"
	"errors"
	"math"
	"time"
)

// Equal reports whether two values have the same kind and content. Zero Values
// (absent attributes) are not equal to anything.
func (v Value) Equal(w Value) bool {
	if v.kind != w.kind {
		return false
	}
	switch v.kind {
	case KindString:
		return v.str == w.str
	case KindNumber:
		return v.num == w.num
	case KindBytes:
		return bytes.Equal(v.raw, w.raw)
	default:
		return false
	}
}

// Expired reports whether the item has expired at now, and so counts as absent.
func (it *Item) Expired(now time.Time) bool {
	return !it.Expires.IsZero() && !now.Before(it.Expires)
}

// numberSize is the size of a number: the most that DynamoDB counts for 64 bits.
const numberSize = 11

// Size is the size of an item that MaxItemSize limits.
func Size(k Key, attrs Attrs) int {
	size := len(k.Partition) + len(k.Sort)
	for name, v := range attrs {
		size += len(name) + v.size()
	}
	return size
}

func (v *Value) size() int {
	if v.kind == KindNumber {
		return numberSize
	}
	return len(v.str) + len(v.raw)
}

// Apply returns the item after op: nil if there is none. Old is the stored item, nil if there is
// none; Apply treats an expired item as absent. A Check returns the old item.
//
// Apply writes neither to op nor to old, but the new item shares the bytes of their values: encode
// or copy it before you return it to a caller. The operation must have passed Validate. Errors are
// a *ConditionError (with Op 0), ErrInvalid (an Add to an attribute that is not a number, or beyond
// 64 bits) and ErrTooLarge.
func Apply(op Op, old *Item, now time.Time) (*Item, error) {
	if old != nil && old.Expired(now) {
		old = nil
	}
	var was state
	if old != nil {
		was = state{exists: true, fields: fieldsOf(old.Attrs, nil), expires: old.Expires}
	}
	if err := was.check(op.Conds); err != nil {
		return nil, err
	}
	switch op.Action {
	case Put:
		was = state{}
	case Update:
	case Delete:
		return nil, nil
	case Check:
		return old, nil
	default:
		return nil, invalid("unknown action")
	}
	next, err := update(&op, was.fields)
	if err != nil {
		return nil, err
	}
	return &Item{Key: op.Key, Attrs: next.attrs(), Expires: expiresAfter(&op, was.expires)}, nil
}

// state is an item as a write finds it; the zero value is an absent one.
type state struct {
	exists  bool
	fields  fields
	expires time.Time
}

// update applies op to f. It modifies f in place while its capacity allows.
func update(op *Op, f fields) (fields, error) {
	for name, delta := range op.Add {
		v := f.get(name)
		if v.kind != 0 && v.kind != KindNumber {
			return nil, invalid("add to an attribute that is not a number")
		}
		if (delta > 0 && v.num > math.MaxInt64-delta) || (delta < 0 && v.num < math.MinInt64-delta) {
			return nil, invalid("sum exceeds 64 bits")
		}
		f = f.with(name, Number(v.num+delta))
	}
	for _, name := range op.Remove {
		f = f.without(name)
	}
	for name, v := range op.Set {
		f = f.with(name, v)
	}
	size := Size(op.Key, nil)
	for i := range f {
		size += len(f[i].name) + f[i].v.size()
	}
	if size > MaxItemSize {
		return nil, ErrTooLarge
	}
	return f, nil
}

func expiresAfter(op *Op, before time.Time) time.Time {
	if op.KeepForever || !op.Expires.IsZero() {
		return RoundExpires(op.Expires)
	}
	return before
}

func (s *state) check(conds []Cond) error {
	for i := range conds {
		if !s.holds(&conds[i]) {
			return &ConditionError{}
		}
	}
	return nil
}

func (s *state) holds(c *Cond) bool {
	v := s.fields.get(c.Attr)
	switch c.Test {
	case Exists:
		return s.exists
	case Absent:
		return !s.exists
	case AttrAbsent:
		return v.kind == 0
	case Equal:
		return v.Equal(c.Value)
	case Less:
		return v.kind == KindNumber && c.Value.kind == KindNumber && v.num < c.Value.num
	case AtMost:
		return v.kind == KindNumber && c.Value.kind == KindNumber && v.num <= c.Value.num
	default:
		return false
	}
}

// RoundExpires rounds an expiry up to whole seconds, in UTC. The zero time
// stays what it is.
func RoundExpires(t time.Time) time.Time {
	if t.IsZero() {
		return time.Time{}
	}
	return time.Unix(wholeSeconds(t), 0).UTC()
}

// wholeSeconds is the Unix time, rounded up.
func wholeSeconds(t time.Time) int64 {
	sec := t.Unix()
	if t.Nanosecond() > 0 {
		sec++
	}
	return sec
}

// AtOp records in a ConditionError the index of the transaction's operation that failed. It returns err, and
// leaves other errors unchanged.
func AtOp(err error, op int) error {
	if condition, ok := errors.AsType[*ConditionError](err); ok {
		condition.Op = op
	}
	return err
}
