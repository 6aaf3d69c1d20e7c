//go:build unix

package ask

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"blindpost/cmd/blindpost/internal/computer/daemon"
	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/cmd/blindpost/internal/operator/localrelay"
	"blindpost/internal/app/inbox"
	"blindpost/internal/test/harness"
)

func TestAFailedPushLeavesTheVerdictOpen(t *testing.T) {
	r := statusReport{Phones: []listedPhone{{Push: string(inbox.PushFailing)}}}
	if got := r.verdict(); got != "It is not known whether a request would ring." {
		t.Errorf("the verdict is %q, want it to say that this is not known", got)
	}
}

func TestTheVerdictSaysIfAPhoneMayBeUnableToAnswer(t *testing.T) {
	for problem, want := range map[inbox.Problem]string{
		problemCertificate:     "A request would ring, but the phone may be unable to connect and answer.",
		localrelay.Unreachable: "A request would ring, but the phone may be unable to connect and answer.",
		localrelay.NotReady:    "A request may not arrive, because the relay is not ready.",
		localrelay.WillStop:    "A request would ring.",
	} {
		r := statusReport{Rings: true, Phones: []listedPhone{{Push: pushWorks}}, Problems: []ipc.Warning{{Problem: problem}}}
		if got := r.verdict(); got != want {
			t.Errorf("the verdict with %s is %q, want %q", problem, got, want)
		}
	}
}

func TestStatusNamesTheWrongClock(t *testing.T) {
	const day = 24 * time.Hour
	for _, tt := range []struct {
		computer, phone time.Duration // against the relay, and against the computer
		problem         inbox.Problem
		rings           bool
	}{
		{2 * day, -2 * day, inbox.ComputerClock, true},
		{-8 * day, 0, inbox.ComputerClock, false},
		{0, 8 * day, inbox.PhoneClock, false},
	} {
		var r statusReport
		r.assess(statefile.Place{}, daemon.Report{Phones: []statefile.Phone{{}}, Check: &inbox.Status{ClockOffset: tt.computer, Phones: []inbox.PhoneStatus{{ClockOffset: tt.phone}}}})
		if len(r.Problems) == 0 || r.Problems[0].Problem != tt.problem || r.Rings != tt.rings || (tt.phone != 0 && len(r.Problems) > 1) {
			t.Errorf("assess(%+v) gives %+v, want the problem %v and rings %v", tt, r, tt.problem, tt.rings)
		}
	}
}

// An answer must arrive even if the connection has died without being closed. Package inbox tests how long that takes.
func TestTheNetworkChangesInSilence(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	network := c.viaTunnel()
	p := c.pairSkaldApp("phone")
	ask := c.start("ask", "--timeout=1m", "Answered after the change")
	card := p.Request("Answered after")
	network.era.Add(1)
	p.Respond(card, harness.Yes)
	ask.Ends(0)
}

// A copy of the state advances the message counter that the phone has seen. The original's later notifications must
// still arrive, and not be dropped as replays.
func TestACopyOfTheStateIsUsedElsewhere(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	network := c.viaTunnel()
	p := c.pairSkaldApp("phone")
	c.start("notify", "Before").Ends(0)
	elsewhere := c.runner(c.newTunnel().variable)
	ok(t, os.Mkdir(filepath.Dir(elsewhere.state()), 0o700))
	for _, suffix := range []string{"", ".conf"} {
		ok(t, os.WriteFile(elsewhere.state()+suffix, must(os.ReadFile(c.state()+suffix)), 0o600))
	}
	network.era.Add(1) // so the original does not hear that it was displaced
	elsewhere.start("notify", "From the copy").Ends(0)
	elsewhere.stopDaemon()
	copies(t, p, "From the copy")
	time.Sleep(1100 * time.Millisecond) // counters follow the clock to within a second; a longer sleep does no harm
	for i := range 8 {
		c.start("notify", fmt.Sprint("Later ", i)).Ends(0)
	}
	copies(t, p, "Later 7")
	for i := range 7 {
		copies(t, p, fmt.Sprint("Later ", i))
	}
}
