package run

import (
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"
)

func TestOnlyASignalEndsTheWaitForASlowReader(t *testing.T) {
	for s, givesUp := range map[syscall.Signal]bool{syscall.SIGTERM: true, syscall.SIGHUP: false} {
		synctest.Test(t, func(t *testing.T) {
			var copying errgroup.Group
			copying.Go(func() error { time.Sleep(time.Hour); return nil })
			signals := make(chan os.Signal, 1)
			signals <- s
			if err := awaitOutput(&copying, signals); (err != nil) != givesUp {
				t.Errorf("awaitOutput after %v = %v, want an error: %v", s, err, givesUp)
			}
			time.Sleep(time.Hour)
		})
	}
}
