//go:build unix

package ask

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"blindpost/internal/test/harness"
)

// terminateOnce names a file. The background process that removes it gets SIGTERM before it has a signal handler.
const terminateOnce = "TEST_TERMINATE_ONCE"

func init() {
	if slices.Contains(os.Args, "daemon") && os.Remove(os.Getenv(terminateOnce)) == nil {
		syscall.Kill(os.Getpid(), syscall.SIGTERM)
		time.Sleep(harness.Patience)
	}
}

func TestSIGTERMDuringTheStartLosesNoNotification(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	app := c.pair("phone")
	c.stopDaemon()
	marker := filepath.Join(t.TempDir(), "marker")
	ok(t, os.WriteFile(marker, nil, 0o600))
	c.with(terminateOnce+"="+marker).start("notify", "--queue", "Unit failed").Ends(0)
	if _, err := os.Stat(marker); err == nil {
		t.Error("no background process got the signal, want one")
	}
	copies(t, app, "Unit failed")
}

func TestSIGTERMAmongCallersCausesNoCopiesAndNoLosses(t *testing.T) {
	t.Parallel()
	c := computerAt(t, unlimitedRelay(t))
	app := c.pair("phone")
	pid := c.runningDaemon()
	var senders []*harness.Process
	for i := range 6 {
		senders = append(senders, c.start("notify", fmt.Sprint("--queue=", i%2 == 0), fmt.Sprint("report ", i)))
		if i == 3 {
			senders[0].Ends(0)
			ok(t, syscall.Kill(pid, syscall.SIGTERM))
		}
	}
	for i, p := range senders {
		p.Ends(0)
		copies(t, app, fmt.Sprint("report ", i))
	}
	if got := len(app.Notes()); got != len(senders) || app.Lost() != 0 {
		t.Errorf("the phone has %d notifications and counts %d as lost, want %d and 0", got, app.Lost(), len(senders))
	}
}
