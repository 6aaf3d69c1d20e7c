//go:build unix

package daemon

import (
	"errors"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
)

// pausedConn is the connection of a process that does not run between two times.
type pausedConn struct {
	net.Conn
	from, until time.Time
}

func (c pausedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if time.Now().After(c.from) {
		time.Sleep(time.Until(c.until))
	}
	return n, err
}

// A caller gives up five seconds after a reply was due. If it was suspended during that time, the five seconds begin
// again when it resumes.
func TestACallerThatWakesLateWaitsAnew(t *testing.T) {
	// The times are seconds, and the reply is due at 15.
	for _, tt := range []struct{ from, until, givesUp time.Duration }{{0, 0, 20}, {1, 10, 20}, {1, 19, 24}, {1, 22, 27}, {18, 60, 65}} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			at := func(seconds time.Duration) time.Time { return began.Add(seconds * time.Second) }
			conn, _ := net.Pipe()
			r := graceReader{ctx: t.Context(), conn: pausedConn{conn, at(tt.from), at(tt.until)}}
			check(t, r.setDue(at(15)))
			if _, err := r.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) || !time.Now().Equal(at(tt.givesUp)) {
				t.Errorf("%d: Read = %v after %v, want a timeout after %v", tt, err, time.Since(began), at(tt.givesUp).Sub(began))
			}
		})
	}
}

func TestACallerThatWakesLateReportsWhatTheProcessHasDecided(t *testing.T) {
	for want, decision := range map[error]ipc.Reply{nil: yes, ipc.ErrTimeout: {Failure: &ipc.Failure{TimedOut: true}}} {
		p := newPlace(t)
		serveLines(t, p, func(ipc.Call) []ipc.Reply { return []ipc.Reply{hello, decision} })
		_, err := clientOf(p, nil).do(t.Context(), &ipc.AskCall{CallHeader: ipc.Within(-7 * time.Second), Card: &approval})
		if !errors.Is(err, want) || errors.Is(err, ipc.ErrUnknown) {
			t.Errorf("do after the deadline = %v, want %v", err, want)
		}
	}
}
