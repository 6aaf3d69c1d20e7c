package run

import (
	"bytes"
	"io"
	"syscall"
	"testing"
	"testing/synctest"
)

// slowTerminal is a non-blocking terminal that takes one byte at a time.
type slowTerminal struct{ shown bytes.Buffer }

func (s *slowTerminal) Write(p []byte) (int, error) {
	s.shown.WriteByte(p[0])
	if len(p) > 1 {
		return 1, syscall.EAGAIN
	}
	return 1, nil
}

func TestANonBlockingTerminalLosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var terminal slowTerminal
		o := output{destination: &terminal, record: io.Discard, isTerminal: true}
		o.Write([]byte("progress"))
		if o.lost != nil || terminal.shown.String() != "progress" {
			t.Errorf("the terminal shows %q (lost: %v), want all of the output", &terminal.shown, o.lost)
		}
	})
}
