package daemon

import (
	"errors"
	"strings"
	"syscall"
	"testing"
	"time"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
)

// A process that has hung for days has a full backlog. It must not be taken for one that has ended.
func TestAProcessThatAcceptsNothingIsUnresponsive(t *testing.T) {
	p := newPlace(t)
	check(t, p.Prepare())
	listener, err := p.Listen()
	check(t, err)
	defer listener.Close()
	raw, err := listener.SyscallConn()
	check(t, err)
	check(t, raw.Control(func(socket uintptr) { check(t, syscall.Listen(int(socket), 0)) }))

	// The first call fills the backlog. The listener is this process, whose id must not be named.
	for range 2 {
		_, err := clientOf(p, nil).do(t.Context(), &ipc.StopCall{CallHeader: ipc.Within(100*time.Millisecond - replyGrace)})
		if !errors.Is(err, ErrUnresponsive) || !strings.Contains(err.Error(), "end the `blindpost daemon` process of "+p.Path()) {
			t.Errorf("stopping = %v, want ErrUnresponsive with the state's name", err)
		}
	}
	if _, err := p.Dial(); !isBacklogFull(err) {
		t.Errorf("dial = %v, want a full backlog", err)
	}
}
