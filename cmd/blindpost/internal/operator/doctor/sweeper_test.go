//go:build !noaws

package doctor

import (
	"errors"
	"strings"
	"testing"
	"time"

	"blindpost/internal/aws/awsstack"
	"blindpost/shared/lambda/brake"
	"blindpost/shared/lambda/sweepwatch"
)

// liveSweeper returns the facts of a healthy sweeper, the stack's scheduled function. Its heartbeat is 6.5 minutes old,
// which is about the most that a healthy one reaches.
func liveSweeper() sweeperFacts {
	now := time.Date(2030, 1, 2, 12, 0, 0, 0, time.UTC)
	return sweeperFacts{
		schedule:     awsstack.Schedule{Name: "Rule"},
		region:       "eu-west-1",
		hasHeartbeat: true,
		lastBeat:     now.Add(-6*time.Minute - 30*time.Second),
		deployedAt:   now.Add(-24 * time.Hour),
		now:          now,
	}
}

func TestSweeperCheck(t *testing.T) {
	type change = func(*sweeperFacts)
	var (
		disabled     change = func(f *sweeperFacts) { f.schedule.Disabled = true }
		deleted      change = func(f *sweeperFacts) { f.schedule.Deleted = true }
		oldBeat      change = func(f *sweeperFacts) { f.lastBeat = f.now.Add(-9 * time.Minute) }
		noBeat       change = func(f *sweeperFacts) { f.lastBeat = time.Time{} }
		justDeployed change = func(f *sweeperFacts) { f.deployedAt = f.now.Add(-2 * time.Minute) }
		firstRelease change = func(f *sweeperFacts) { f.hasHeartbeat = false }
		hiddenRule   change = func(f *sweeperFacts) { f.scheduleErr = errors.New("denied") }
		hiddenTable  change = func(f *sweeperFacts) { f.heartbeatErr = errors.New("denied") }
	)
	failures := func(count int64, ago time.Duration) change {
		return func(f *sweeperFacts) {
			f.failures = sweepwatch.Failures{Count: count, Last: f.now.Add(-ago), Cause: "not authorized to perform: dynamodb:Query"}
		}
	}
	for name, c := range map[string]struct {
		changes []change
		want    checkStatus
		says    string
	}{
		"alive":                       {nil, checkOK, "11:53 UTC"},
		"disabled":                    {[]change{disabled}, checkFailed, "aws events enable-rule --region eu-west-1 --name Rule"},
		"one failed sweep":            {[]change{failures(1, time.Minute)}, checkOK, "heartbeat"},
		"nine failed sweeps":          {[]change{failures(9, time.Minute)}, checkFailed, "dynamodb:Query"},
		"failures of long ago":        {[]change{failures(9, time.Hour)}, checkOK, "heartbeat"},
		"deleted":                     {[]change{deleted}, checkFailed, "is deleted"},
		"old heartbeat":               {[]change{oldBeat}, checkFailed, "11:51 UTC"},
		"no heartbeat":                {[]change{noBeat}, checkFailed, "never run"},
		"new stack":                   {[]change{noBeat, justDeployed}, checkSkipped, "first sweep"},
		"new stack, disabled":         {[]change{noBeat, justDeployed, disabled}, checkFailed, "disabled"},
		"restored table":              {[]change{oldBeat, justDeployed}, checkWarning, "Check again"},
		"first release":               {[]change{firstRelease, noBeat}, checkSkipped, "has no heartbeat"},
		"first release, disabled":     {[]change{firstRelease, noBeat, disabled}, checkFailed, "disabled"},
		"may not read the rule":       {[]change{hiddenRule}, checkOK, "heartbeat"},
		"may not read the rule, dead": {[]change{hiddenRule, oldBeat}, checkFailed, "heartbeat"},
		"may not read the table":      {[]change{hiddenTable, noBeat}, checkWarning, "denied"},
	} {
		f := liveSweeper()
		for _, apply := range c.changes {
			apply(&f)
		}
		if got := f.check(); got.Status != c.want || !strings.Contains(got.Detail+got.Advice, c.says) {
			t.Errorf("%s: got %+v, want %s with %q", name, got, c.want, c.says)
		}
	}
}

func TestStoppedScheduleFailsTheProofAtOnce(t *testing.T) {
	s := newClosedStack(t)
	s.brake = brake.State{On: true, Allowance: 1}
	s.sweeper = liveSweeper()
	s.sweeper.schedule.Disabled = true
	proof, out, err := s.prove(t.Context(), t, time.Hour)
	passed, failures, _ := strings.Cut(out, "FAILED")
	if err != nil || proof.Verdict != Broken || strings.Contains(passed, "brake") || !strings.Contains(failures, "sweeper its schedule is disabled") {
		t.Errorf("the proof is %+v (error %v), want Broken because of the disabled schedule: %s", proof, err, out)
	}
}
