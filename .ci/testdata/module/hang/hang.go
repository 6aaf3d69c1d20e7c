// Package hang keeps a test of .ci/stages-test running until the deadline.
package hang

import (
	"os"
	"testing"
	"time"
)

// Forever tells .ci/stages-test that the test has begun to wait.
func Forever(t *testing.T) {
	if _, err := os.MkdirTemp(os.Getenv("PIDS"), "waiting."); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Hour)
}
