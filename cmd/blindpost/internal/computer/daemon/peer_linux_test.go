package daemon

import (
	"errors"
	"os"
	"runtime"
	"syscall"
	"testing"

	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
)

// The directory and the socket are this user's, as they seem to be when another user swaps them after the check.
func TestACallerChecksWhoListens(t *testing.T) {
	p := newPlace(t)
	check(t, p.Prepare())
	listener, err := p.Listen()
	check(t, err)
	defer listener.Close()
	conn, err := p.Dial()
	check(t, err)
	defer conn.Close()
	if err := statefile.CheckPeer(conn, os.Geteuid()+1); !errors.Is(err, statefile.ErrForeignPeer) {
		t.Errorf("checkPeer for another user = %v, want errForeignPeer", err)
	}
	if os.Geteuid() != 0 {
		return // only root can listen as somebody else
	}

	// Linux records the user that has last called listen.
	file, err := listener.File()
	check(t, err)
	defer file.Close()
	listened := make(chan error)
	go func() {
		runtime.LockOSThread() // the thread ends with this goroutine, and its user with it
		const keep = ^uintptr(0)
		if _, _, errno := syscall.RawSyscall(syscall.SYS_SETRESUID, keep, 12345, keep); errno != 0 {
			listened <- errno
			return
		}
		listened <- syscall.Listen(int(file.Fd()), 8)
	}()
	check(t, <-listened)
	_, err = clientOf(p, nil).AskCard(t.Context(), approval, Options{}, nil)
	wantError(t, err, "user 12345 listens there")
}
