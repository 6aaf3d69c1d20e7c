package process

import (
	"context"
	"testing"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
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

func TestAnUpgradeWaitsForTheCheckIns(t *testing.T) {
	s := newServer(t, "")
	update, _ := s.checkIns.begin("backup")
	if !s.servesAndStays("newer") {
		t.Fatal("the process has exited while a check-in waits, want it to stay")
	}
	s.checkIns.end("backup", update)
	if s.servesAndStays("newer") {
		t.Error("the process has stayed without a check-in, want it to exit")
	}
}
