package core

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"blindpost/shared/table/mem"
)

var noon = time.UnixMilli(1_800_000_000_000)

func same[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %+v, want %+v", what, got, want)
	}
}

// bare completes env, and builds a core without a queue on it.
func bare(env *Env, l Limits) Core {
	if env.Now == nil {
		env.Now = func() time.Time { return noon }
	}
	if env.Table == nil {
		env.Table = mem.New(env.Now)
	}
	env.NewID = func() string { return "id" }
	env.Entropy = strings.NewReader(strings.Repeat("r", 200))
	env.Locks = 1
	env.SetLimits(l)
	return New(env, Options{})
}
