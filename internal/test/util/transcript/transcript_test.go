package transcript

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestAwait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Log
		ended := make(chan struct{})
		fmt.Fprint(&l, "code 1\ncode")
		time.AfterFunc(time.Second, func() { fmt.Fprint(&l, " 2\ncode 3") })
		from := 0
		for _, want := range []string{"code 1", "code 2"} {
			line, next, err := l.Await("code", from, ended, time.Minute)
			from = next
			if line != want || err != nil {
				t.Fatalf("got %q, %v; want %q", line, err, want)
			}
		}
		if line, _, err := l.Await("code", from, ended, time.Minute); err == nil {
			t.Errorf("Await returned the incomplete line %q, want an error", line)
		}
		close(ended)
		began := time.Now()
		if _, _, err := l.Await("other", 0, ended, time.Minute); err == nil || time.Since(began) > 0 {
			t.Errorf("Await after the end = %v in %v, want an immediate error", err, time.Since(began))
		}
	})
}
