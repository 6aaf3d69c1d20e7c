package aelos

import (
	"reflect"
	"testing"

	"blindpost/shared/gateway"
)

// A roster that a caller changes must not be the cached one: no pointer and no slice of a
// clone leads to the original.
func TestCloneOfARoster(t *testing.T) {
	r := &roster{
		Boat: &boat{Conn: "b"}, Viewers: []viewer{{Conn: "v"}}, Told: []tag{{1}},
		Forgotten: forgottenTags{{Tag: tag{2}}}, Replaced: []gateway.Conn{"x"}, Silent: []gateway.Conn{"y"},
		Lease: &lease{ID: "l", Tags: []tag{{3}}, Viewers: []tag{{4}}}, group: "g", version: "1", wasEmpty: true,
	}
	c := r.clone()
	if !reflect.DeepEqual(c, r) {
		t.Errorf("the clone is %+v, want %+v", c, r)
	}
	wantApart(t, "roster", reflect.ValueOf(r).Elem(), reflect.ValueOf(c).Elem())
}

// wantApart checks recursively that a and b share no memory.
func wantApart(t *testing.T, what string, a, b reflect.Value) {
	t.Helper()
	switch a.Kind() {
	case reflect.Pointer, reflect.Slice:
		if a.IsNil() || (a.Kind() == reflect.Slice && a.Len() == 0) {
			t.Errorf("%s is empty; give it a value so that this test covers it", what)
			return
		}
		if a.Pointer() == b.Pointer() {
			t.Errorf("%s is shared", what)
		}
		if a.Kind() == reflect.Slice {
			a = a.Index(0)
			b = b.Index(0)
		} else {
			a = a.Elem()
			b = b.Elem()
		}
		wantApart(t, what, a, b)
	case reflect.Struct:
		for i := range a.NumField() {
			wantApart(t, what+"."+a.Type().Field(i).Name, a.Field(i), b.Field(i))
		}
	case reflect.Map, reflect.Interface, reflect.Func, reflect.Chan:
		t.Errorf("%s is a %v, which clone does not handle", what, a.Kind())
	}
}
