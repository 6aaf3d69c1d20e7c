//go:build !noaws

package doctor

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/internal/aws/awsstack"
	"blindpost/shared/lambda/sweepwatch"
)

const (
	// maxHeartbeatAge is the age at which a heartbeat is old. The sweeper writes one in its first run after five minutes,
	// and that run may be late or fail.
	maxHeartbeatAge = 8 * time.Minute
	// firstSweepWithin is how long a sweeper that was just deployed may take to write its first heartbeat.
	firstSweepWithin = 5 * time.Minute
	// failingSweeps is how many sweeps in a row must fail until the check does. The next sweep makes up for a single one.
	failingSweeps = 3
)

// sweeperFacts is what AWS reports about the sweeper, the Lambda function that runs every minute to fire alarms and
// operate the spending brake. Each run is a sweep. Its heartbeat is a timestamp that it writes to the table.
type sweeperFacts struct {
	schedule     awsstack.Schedule
	scheduleErr  error
	region       string
	hasHeartbeat bool // the first release writes none
	heartbeatErr error
	lastBeat     time.Time // zero if there is none
	failures     sweepwatch.Failures
	deployedAt   time.Time
	now          time.Time
}

// errScheduleStopped is the cause of a failure that waiting does not change.
var errScheduleStopped = errors.New("the sweeper's schedule is stopped")

// errSweepsFail is the cause of a failure of a sweeper that does run.
var errSweepsFail = errors.New("the sweeps are failing")

// sweeperLoss says what a dead sweeper means.
const sweeperLoss = "Without the sweeper no alarm fires, and the spending brake neither engages nor ends."

// readSweeper needs the resources and outputs of the stack to be known.
func (s *Stack) readSweeper(ctx context.Context) sweeperFacts {
	cfg := s.account.Config
	// This output came with the same release as the heartbeat.
	f := sweeperFacts{region: cfg.Region, hasHeartbeat: s.Output("SkaldClients") != ""}
	f.schedule, f.scheduleErr = awsstack.ReadSchedule(ctx, cfg, s.Resource("Schedule"))
	if !f.hasHeartbeat {
		return f
	}
	f.heartbeatErr = s.readHeartbeat(ctx, &f)
	if f.heartbeatErr == nil {
		f.deployedAt, f.now, f.heartbeatErr = awsstack.FunctionChanged(ctx, cfg, s.Resource("Sweeper"))
	}
	return f
}

// readHeartbeat fills in what the sweeper has written to the table.
func (s *Stack) readHeartbeat(ctx context.Context, f *sweeperFacts) error {
	relay, err := s.open(ctx)
	if err != nil {
		return err
	}
	f.lastBeat, err = relay.LastBeat(ctx)
	if err == nil {
		f.failures, err = relay.SweepFailures(ctx)
	}
	return awsstack.Failure("read the sweeper's heartbeat", err)
}

// SweeperStatus describes the sweeper in a line. If it is dead or failing, advice says what to do, and may introduce a command.
func (s *Stack) SweeperStatus(ctx context.Context) (line, advice, command string) {
	if _, err := s.Variables(ctx); err != nil {
		return "unknown: " + err.Error(), "", ""
	}
	c := s.readSweeper(ctx).check()
	if c.Status != checkFailed {
		return c.Detail, "", ""
	}
	if errors.Is(c.cause, errSweepsFail) {
		return "failing: " + c.Detail, c.Advice, ""
	}
	advice, command, _ = strings.Cut(c.Advice, "\n")
	return "dead: " + c.Detail, advice, command
}

// check turns the facts into a result. A fact that cannot be read is not a failure, because the caller's
// credentials may lack the permission although the sweeper works.
func (f sweeperFacts) check() check {
	switch {
	case f.schedule.Disabled:
		enable := fmt.Sprintf("aws events enable-rule --region %s --name %s", f.region, f.schedule.Name)
		return failed(sweeperLoss+" A deployment leaves the schedule as it is, so enable it:\n"+enable, "its schedule is disabled").
			because(errScheduleStopped)
	case f.schedule.Deleted:
		return failed(sweeperLoss+" Create the rule again in EventBridge, with a rate of one minute and the sweeper as its target.",
			"its schedule %s is deleted", f.schedule.Name).because(errScheduleStopped)
	case !f.hasHeartbeat && f.scheduleErr != nil:
		return skipped("a stack of this version has no heartbeat, and the schedule cannot be read").because(errUnknown).retriedAfter(f.scheduleErr)
	case !f.hasHeartbeat:
		return skipped("its schedule is enabled, but a stack of this version has no heartbeat")
	case f.heartbeatErr != nil:
		return unread(f.heartbeatErr, "The heartbeat needs dynamodb:GetItem.")
	case f.keepsFailing():
		const advice = "While the sweeps fail, alarms may not fire. Fix the cause; the next sweep follows within a minute."
		cause := terminal.SanitizeLine(strings.ReplaceAll(f.failures.Cause, "\n", "; "))
		return failed(advice, "its last %d sweeps have failed: %s", f.failures.Count, cause).because(errSweepsFail)
	}
	c := f.checkHeartbeat()
	if c.Status != checkFailed && isTemporary(f.scheduleErr) { // a heartbeat outlasts its schedule by some minutes
		return unread(fmt.Errorf("%s; %w", c.Detail, f.scheduleErr), "")
	}
	return c
}

// keepsFailing ignores an old record, which a restored table or a downgrade may have left.
func (f sweeperFacts) keepsFailing() bool {
	return f.failures.Count >= failingSweeps && f.now.Sub(f.failures.Last) <= maxHeartbeatAge
}

func (f sweeperFacts) checkHeartbeat() check {
	const advice = sweeperLoss + " Read the log of functions/sweeper, and look at its reserved concurrency and at the targets of its schedule."
	isNew := f.now.Sub(f.deployedAt) < firstSweepWithin
	last := f.lastBeat.UTC().Format("2006-01-02 15:04 UTC")
	switch {
	case f.lastBeat.IsZero() && isNew:
		return skipped("it was just deployed, and its first sweep is still to come").because(errUnknown)
	case f.lastBeat.IsZero():
		return failed(advice, "it has never run")
	case f.now.Sub(f.lastBeat) <= maxHeartbeatAge:
		return passed("its last heartbeat was at %s", last)
	case isNew:
		return check{
			Status: checkWarning,
			Detail: "it was just deployed, and has not run since its heartbeat at " + last,
			Advice: "Check again in five minutes.",
			cause:  errUnknown,
		}
	}
	return failed(advice, "its last heartbeat was at %s, and one is due every five minutes", last)
}
