//go:build unix

package process

import (
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestAProcessRefusesACallOfAnotherVersion(t *testing.T) {
	p, err := statefile.Find(filepath.Join(t.TempDir(), "ask.json"))
	check(t, err)
	check(t, p.Prepare())
	l, err := p.Listen()
	check(t, err)
	defer l.Close()
	s := &server{ctx: t.Context(), routes: newRoutes(ipc.Network{})}
	for line, want := range map[string]string{
		`{"Protocol":3,"Op":"notify","Notification":{"body":"x"}}`:                "no phone is paired", // so it was dispatched
		`{"Protocol":3,"Op":"notify","Notification":{"colour":"red","body":"x"}}`: "`blindpost daemon stop`",
		`{"Protocol":3,"Op":"alarms","Alarms":{"CheckIn":{},"Bridged":true}}`:     "no phone is paired", // from a bridge of v0.18.0
		`{"Protocol":4,"Op":"notify","Notification":{"body":"x"}}`:                "`blindpost daemon stop`",
		`{"Protocol":2,"Op":"notify","Confirm":true}`:                             "this command is of an older version",
	} {
		near, err := p.Dial()
		check(t, err)
		far, err := l.AcceptUnix()
		check(t, err)
		fmt.Fprintln(near, line)
		s.serve(far)
		replies, err := io.ReadAll(near)
		check(t, errors.Join(err, near.Close()))
		if !strings.Contains(string(replies), want) {
			t.Errorf("the replies to %s are %s, want a failure with %q", line, replies, want)
		}
	}
}

func TestAProcessRefusesAMemberThatItDoesNotKnow(t *testing.T) {
	s := &server{ctx: t.Context()}
	for line, want := range map[string]bool{
		`{"Op":"notify","Notification":{"body":"x"}}`:                true,
		`{"Notification":{"colour":"red","body":"x"},"Op":"notify"}`: false,
		`{"Protocol":3,"Op":"notify","Verify":true}`:                 false,
	} {
		near, far := net.Pipe()
		go fmt.Fprintln(near, line, `{"Allow":true,"Newer":1}`)
		call, understood, later, err := s.readCall(far)
		check(t, err)
		var v ipc.Verdict
		check(t, later.Decode(&v))
		if understood != want || call.Operation() != ipc.OpNotify || !v.Allow {
			t.Errorf("%s: understood %v as %+v, and then %+v, want understood %v, and the next line still readable", line, understood, call, v, want)
		}
	}
}
