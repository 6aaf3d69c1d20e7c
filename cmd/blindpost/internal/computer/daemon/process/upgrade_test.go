package process

import (
	"context"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/internal/app/inbox"
	"blindpost/shared/client/skald"
)

func newServer(t *testing.T, spawned string) *server {
	t.Setenv(ipc.SpawnedVariable, spawned)
	s := &server{build: "own"}
	s.ctx, s.stop = context.WithCancelCause(t.Context())
	return s
}

// servesAndStays makes a call, and reports whether the process has taken it and still runs afterwards.
func (s *server) servesAndStays(build string) bool {
	if s.begin(&ipc.CallHeader{Build: build}) {
		s.end()
	}
	return s.ctx.Err() == nil
}

// A bridge keeps running while its executable is replaced, and then starts the new one as its background process.
func TestAProcessServesTheOlderCommandThatHasStartedIt(t *testing.T) {
	s := newServer(t, "1")
	for _, build := range []string{"older", "own", "older"} {
		if !s.servesAndStays(build) {
			t.Fatalf("the process has exited for the build %q, want it to stay", build)
		}
	}
	if s.servesAndStays("newer") {
		t.Error("the process has stayed after the next upgrade, want it to exit")
	}
	if newServer(t, "").servesAndStays("newer") {
		t.Error("a process in the foreground has stayed after an upgrade, want it to exit")
	}
}

// newServerAt returns a process whose state is in dir, with the check-ins that an earlier one has left there.
func newServerAt(t *testing.T, dir string) *server {
	s := newServer(t, "")
	var err error
	if s.place, err = statefile.Find(filepath.Join(dir, "ask.json")); err != nil {
		t.Fatal(err)
	}
	if err := s.place.Prepare(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.tasks.Wait)
	s.resumeCheckIns()
	return s
}

// failCheckIn is a check-in during an outage.
func (s *server) failCheckIn() statefile.WaitingCheckIn {
	update, _ := s.checkIns.begin("nas")
	update.CheckIn = inbox.CheckIn{Name: "nas", Within: 16 * 24 * time.Hour, Text: "Silent", At: time.Now().UTC()}
	update.OnlyIfMissing = true
	update.Phones = []inbox.Key{{1}}
	_ = s.endOrRetry(update, skald.ErrNotConnected) // it says that the process keeps trying
	return update.WaitingCheckIn
}

func TestAnUpgradeHandsOverTheCheckIns(t *testing.T) {
	dir := t.TempDir()
	old := newServerAt(t, dir)
	want := []statefile.WaitingCheckIn{old.failCheckIn()}
	if old.servesAndStays("newer") {
		t.Fatal("the process has stayed although its check-in is saved, want it to exit")
	}
	old.tasks.Wait()
	successor := newServerAt(t, dir)
	if got := successor.checkIns.waiting(); !reflect.DeepEqual(got, want) {
		t.Errorf("the successor retries %+v, want %+v", got, want)
	}
	successor.checkIns.begin("nas")
	if successor.place.HasCheckIns() {
		t.Error("the check-in is still saved after a later call for its alarm, want it gone")
	}
}

func TestAnUpgradeWaitsForACheckInThatCannotBeSaved(t *testing.T) {
	s := newServerAt(t, t.TempDir())
	if err := os.RemoveAll(s.place.RunDir()); err != nil {
		t.Fatal(err)
	}
	s.failCheckIn()
	if !s.servesAndStays("newer") {
		t.Fatal("the process has exited with the only copy of a check-in, want it to stay")
	}
	update, _ := s.checkIns.begin("nas")
	s.checkIns.end("nas", update)
	if s.servesAndStays("newer") {
		t.Error("the process has stayed without a check-in, want it to exit")
	}
}
