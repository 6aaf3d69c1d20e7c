package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"blindpost/internal/harness"
	"blindpost/shared/proof/port"
)

// A script cannot tell whether a child has ended at once or after its grace of five seconds.
func TestAnIdleBackendCanBeHurried(t *testing.T) {
	for name, tt := range map[string]struct {
		start  func(testing.TB, *exec.Cmd) *harness.Process
		signal os.Signal
		times  int
	}{
		"a second SIGTERM":     {harness.Start, syscall.SIGTERM, 2},
		"Ctrl-C at a terminal": {harness.StartInTerminal, os.Interrupt, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			state := filepath.Join(t.TempDir(), "app.json")
			child := tt.start(t, exec.Command("blindpost", "agent", "--json", "--state", state, "--relay", "ws://"+port.Reserve(t)))
			serves := func() {
				child.Enter(`{"jsonrpc":"2.0","id":1,"method":"status"}`)
				child.Expect(`"computer"`)
			}
			serves()
			began := time.Now()
			for range tt.times {
				serves()
				child.Signal(tt.signal)
			}
			child.Ends(0)
			if took := time.Since(began); took >= 5*time.Second {
				t.Errorf("the child ended after %v, want it to end before its grace does", took)
			}
		})
	}
}
