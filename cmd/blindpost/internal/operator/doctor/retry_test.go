//go:build !noaws

package doctor

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"blindpost/internal/aws/stack"
	"blindpost/shared/lambda/brake"
	"blindpost/shared/table"
)

// eachAttempt runs a step at the start of each attempt. The stack then stays as the last step has left it.
func (d *deployed) eachAttempt(steps ...func()) {
	d.onExamine = func() {
		if len(steps) > 0 {
			steps[0]()
			steps = steps[1:]
		}
	}
}

// temporaryFaults lists the ways in which a passing fault of AWS can hide a defect. set begins or ends the fault.
var temporaryFaults = map[string]struct {
	set    func(s *wholeStack, on bool)
	defect func(*wholeStack)
	says   string
}{
	"settings": {
		func(s *wholeStack, on bool) { s.failingReads = map[bool]int{true: 1000}[on] },
		func(s *wholeStack) { s.aelosSecret = "short" }, "FAILED Aelos",
	},
	"admission of the device": {
		func(s *wholeStack, on bool) {
			s.admitErr = func(id string) error { return busyIf(on && strings.HasPrefix(id, "agentknock/")) }
		},
		func(s *wholeStack) { s.atEdge = dropAuthorization }, "FAILED Agentknock",
	},
	"every admission": {
		func(s *wholeStack, on bool) { s.admitErr = func(string) error { return busyIf(on) } },
		func(s *wholeStack) { s.front.denied.Store(true) }, "FAILED reachability",
	},
	"heartbeat": {
		func(s *wholeStack, on bool) { s.sweeper.heartbeatErr = busyIf(on) },
		func(s *wholeStack) { s.sweeper.lastBeat = time.Time{} }, "it has never run",
	},
	"brake": {
		func(s *wholeStack, on bool) { s.brakeErr = busyIf(on) },
		func(s *wholeStack) { s.brake = brake.State{On: true, Failure: "failed to count"} }, "FAILED brake",
	},
}

func busyIf(on bool) error {
	if on {
		return table.ErrBusy
	}
	return nil
}

func newStackWithEdge(t *testing.T) *wholeStack {
	s := newWholeStack(t)
	s.withoutFront()
	s.sweeper = liveSweeper()
	return s
}

func TestTemporaryFaultHidesNothing(t *testing.T) {
	t.Parallel()
	const patience = 20 * time.Second
	for name, fault := range temporaryFaults {
		for scenario, c := range map[string]struct {
			attempts []bool // whether each has the fault
			isBroken bool
			want     Verdict
		}{
			"passes":           {[]bool{true, false}, false, Verified},
			"lasts":            {[]bool{true}, false, Unverified},
			"precedes a fault": {[]bool{true, false}, true, Broken},
			"follows a fault":  {[]bool{false, true}, true, Broken},
		} {
			t.Run(name+" "+scenario, func(t *testing.T) {
				t.Parallel()
				s := newStackWithEdge(t)
				if c.isBroken {
					fault.defect(s)
				}
				var steps []func()
				for _, on := range c.attempts {
					steps = append(steps, func() { fault.set(s, on) })
				}
				s.eachAttempt(steps...)
				proof, out, err := s.prove(t.Context(), t, patience)
				if err != nil || proof.Verdict != c.want || strings.Contains(out, fault.says) != c.isBroken {
					t.Errorf("prove = %+v, %v, want %v, and %q only of a broken stack: %s", proof, err, c.want, fault.says, out)
				}
				if c.want == Verified && len(proof.Protocols) != 3 {
					t.Errorf("the checks covered %v, want all protocols", proof.Protocols)
				}
			})
		}
	}
}

func TestUnreadFindingIsReadAgain(t *testing.T) {
	s := newClosedStack(t)
	s.eachAttempt(
		func() { s.findings = []stack.Finding{{Name: "alarms", Status: stack.Failed, Temporary: true}} },
		func() { s.findings = []stack.Finding{{Name: "alarms", Status: stack.OK}} },
	)
	if proof, out, err := s.prove(t.Context(), t, defaultPatience); err != nil || proof.Verdict != Verified {
		t.Errorf("prove = %+v, %v, want Verified by the second attempt: %s", proof, err, out)
	}
}

func TestOnlyAPassClearsTheSweeper(t *testing.T) {
	for name, c := range map[string]struct {
		then func(*sweeperFacts)
		want Verdict
	}{
		"denied":        {func(f *sweeperFacts) { f.heartbeatErr = errors.New("denied") }, Broken},
		"just deployed": {func(f *sweeperFacts) { f.deployedAt = f.now }, Broken},
		"a heartbeat":   {func(f *sweeperFacts) { f.lastBeat = f.now }, Verified},
	} {
		s := newClosedStack(t)
		s.sweeper = liveSweeper()
		s.eachAttempt(func() { s.sweeper.lastBeat = time.Time{} }, func() { c.then(&s.sweeper) })
		if proof, out, err := s.prove(t.Context(), t, defaultPatience); err != nil || proof.Verdict != c.want {
			t.Errorf("%s: prove = %+v, %v, want %v: %s", name, proof, err, c.want, out)
		}
	}
}

func TestUnreadScheduleIsReadAgain(t *testing.T) {
	s := newClosedStack(t)
	s.sweeper = liveSweeper()
	s.eachAttempt(
		func() { s.sweeper.scheduleErr = context.DeadlineExceeded },
		func() {
			s.sweeper.scheduleErr = nil
			s.sweeper.schedule.Disabled = true
		},
	)
	if proof, out, err := s.prove(t.Context(), t, defaultPatience); err != nil || proof.Verdict != Broken || !strings.Contains(out, "is disabled") {
		t.Errorf("prove = %+v, %v, want Broken because of the schedule: %s", proof, err, out)
	}
}

// The web app starts late, and the attempt that finds it cannot read what the first one has.
func TestTemporaryFaultUndoesNoPass(t *testing.T) {
	s := newClosedStack(t)
	s.sweeper = liveSweeper()
	s.fault = func(w http.ResponseWriter, r *http.Request) bool {
		return s.ahead.Load() == 0 && refusing("/app/", http.StatusNotFound)(w, r)
	}
	s.eachAttempt(func() {}, func() { s.sweeper.heartbeatErr = table.ErrBusy })
	if proof, out, err := s.prove(t.Context(), t, defaultPatience); err != nil || proof.Verdict != Verified {
		t.Errorf("prove = %+v, %v, want Verified: %s", proof, err, out)
	}
}

func TestUnreadBrakeStaysEngaged(t *testing.T) {
	s := newClosedStack(t)
	s.sweeper = liveSweeper()
	s.brake = brake.State{On: true, Engaged: true, Spent: 2, Allowance: 1}
	s.eachAttempt(func() { s.sweeper.heartbeatErr = table.ErrBusy }, func() {
		s.sweeper.heartbeatErr = nil
		s.brakeErr = table.ErrBusy
	})
	if proof, out, err := s.prove(t.Context(), t, defaultPatience); err != nil || proof.Verdict != Unverified || !strings.Contains(proof.Reason, "engaged") {
		t.Errorf("prove = %+v, %v, want Unverified because of the brake: %s", proof, err, out)
	}
}

func TestLastingRefusalIsNotRetried(t *testing.T) {
	s := newStackWithEdge(t)
	s.brakeErr = errors.New("the stack may be from a different version")
	s.sweeper.heartbeatErr = s.brakeErr
	if proof, out, err := s.prove(t.Context(), t, defaultPatience); err != nil || proof.Verdict != Verified || strings.Contains(out, "Trying again") {
		t.Errorf("prove = %+v, %v, want Verified at once: %s", proof, err, out)
	}
}

func TestLargeFrameWithoutAConnectionIsRetried(t *testing.T) {
	a := newTestAuthority(t)
	d, err := newDoctor(doctorSettings{relay: "wss://" + startServer(t, a.good(), http.NotFoundHandler()), ca: a.file})
	if err != nil {
		t.Fatal(err)
	}
	agent, err := d.newAgent()
	if err != nil {
		t.Fatal(err)
	}
	if c := d.checkLargeFrame(t.Context(), agent); c.Status != checkWarning || !isPending(c) {
		t.Errorf("checkLargeFrame = %+v, want a warning that is retried", c)
	}
}

// The first attempt cannot read the stack, and so skips every other check. The second cannot make one of those either.
func TestSkippedCheckIsNoAnswer(t *testing.T) {
	for name, c := range map[string]struct {
		table     stack.Finding
		heartbeat error
		want      Verdict
	}{
		"the heartbeat is throttled": {stack.Finding{Name: "table", Status: stack.OK}, table.ErrBusy, Unverified},
		"the table is denied":        {stack.Finding{Name: "table", Status: stack.Failed, Denied: true}, nil, Unverified},
		"the table is throttled":     {stack.Finding{Name: "table", Status: stack.Failed, Temporary: true}, nil, Broken},
	} {
		s := newClosedStack(t)
		s.sweeper = liveSweeper()
		s.sweeper.heartbeatErr = c.heartbeat
		addresses := s.addresses
		s.eachAttempt(func() {
			s.addresses = nil
			s.findings = []stack.Finding{{Name: "stack", Status: stack.Failed, Temporary: true}, {Name: "table", Status: stack.Skipped}}
		}, func() {
			s.addresses = addresses
			s.findings = []stack.Finding{{Name: "stack", Status: stack.OK}, c.table}
		})
		if proof, out, err := s.prove(t.Context(), t, 20*time.Second); err != nil || proof.Verdict != c.want {
			t.Errorf("%s: prove = %+v, %v, want %v: %s", name, proof, err, c.want, out)
		}
	}
}
