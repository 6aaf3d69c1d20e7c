package panics

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"
)

func TestLogHidesTheValue(t *testing.T) {
	for what, f := range map[string]func(){
		"panic=string":              func() { panic("sealed") },
		"slice bounds out of range": func() { _ = []byte("sealed")[len(t.Name()):] },
	} {
		var out bytes.Buffer
		func() {
			defer func() {
				Log(t.Context(), slog.New(slog.NewTextHandler(&out, nil)), "job panicked", recover(), "kind", "push")
			}()
			f()
		}()
		got := out.String()
		for _, want := range []string{"job panicked", "kind=push", what, "TestLogHidesTheValue"} {
			if !strings.Contains(got, want) {
				t.Errorf("there is no %q in %s", want, got)
			}
		}
		if strings.Contains(got, "sealed") {
			t.Errorf("the log reveals the panic value: %s", got)
		}
	}
}

func TestRecover(t *testing.T) {
	var reported any
	run := func(value any) (err error) {
		defer Recover(&err, func(v any) { reported = v })
		if value != nil {
			panic(value)
		}
		return nil
	}
	if err := run("sealed"); !errors.Is(err, Err) || reported != "sealed" {
		t.Errorf("Recover after a panic set %v and reported %v, want Err and the panic value", err, reported)
	}
	reported = nil
	if err := run(nil); err != nil || reported != nil {
		t.Errorf("Recover without a panic set %v and reported %v, want nil for both", err, reported)
	}
}
