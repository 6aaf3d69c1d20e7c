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
			if from = next; line != want || err != nil {
				t.Fatalf("got %q, %v; want %q", line, err, want)
			}
		}
		if line, _, err := l.Await("code", from, ended, time.Minute); err == nil {
			t.Errorf("half a line counts: %q", line)
		}
		close(ended)
		began := time.Now()
		if _, _, err := l.Await("other", 0, ended, time.Minute); err == nil || time.Since(began) > 0 {
			t.Errorf("after the end it returns %v in %v", err, time.Since(began))
		}
	})
}
