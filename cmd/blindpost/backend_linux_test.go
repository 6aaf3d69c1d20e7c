package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"blindpost/internal/test/harness"
	"blindpost/internal/util/port"
)

// These real signals must end the child in order, and not kill it. TestOnlyAnIdleChildIsHurried checks how soon.
func TestAnIdleBackendCanBeHurried(t *testing.T) {
	for name, tt := range map[string]struct {
		start  func(testing.TB, *exec.Cmd) *harness.Process
		signal os.Signal
	}{
		"a second SIGTERM":     {harness.Start, syscall.SIGTERM},
		"Ctrl-C at a terminal": {harness.StartInTerminal, os.Interrupt},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			state := filepath.Join(t.TempDir(), "app.json")
			child := tt.start(t, exec.Command("blindpost", "agent", "--json", "--state", state, "--relay", "ws://"+port.Reserve(t)))
			child.Enter(`{"jsonrpc":"2.0","id":1,"method":"status"}`)
			child.Expect(`"computer"`)
			// Two signals can merge into one, so the signal is repeated. The limit is for a child that ignores it.
			for n := 0; n < 600 && !child.Ended(); n++ {
				child.Signal(tt.signal)
				select {
				case <-child.Done():
				case <-time.After(100 * time.Millisecond):
				}
			}
			child.Ends(0)
		})
	}
}
