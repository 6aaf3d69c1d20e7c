//go:build !noaws

package doctor

import (
	"errors"
	"slices"

	"blindpost/internal/aws/stack"
	"blindpost/shared/table"
)

// This file decides what Prove repeats, and what it keeps of an earlier attempt.

// settledChecks fail for reasons that waiting does not change.
var settledChecks = []string{"stack", "outputs", "dead letters", "quota", checkNameQuotaRules, "alarms", "alarm topic", "clock"}

var (
	// errTemporary is the cause of a check that a throttle, a timeout or an outage has kept from its result. Prove repeats it,
	// and does not call the stack verified without it.
	errTemporary = errors.New("a temporary fault has prevented the check")
	// errUnknown is the cause of a check that has not learned whether its part of the stack works.
	errUnknown = errors.New("the state of this part is unknown")
)

func isTemporary(err error) bool { return stack.IsTemporary(err) || errors.Is(err, table.ErrBusy) }

// retriedAfter adds errTemporary to the causes of a check, if the error that has prevented it is temporary.
func (c check) retriedAfter(err error) check {
	if isTemporary(err) {
		c.cause = errors.Join(c.cause, errTemporary)
	}
	return c
}

// mayBeLate reports whether a failed check may still pass once the stack has finished starting.
func mayBeLate(c check) bool {
	isSettled := slices.Contains(settledChecks, c.Name) || errors.Is(c.cause, errScheduleStopped) || errors.Is(c.cause, errUnusable)
	return isFault(c) && !isSettled
}

// isFault is false of a check that has failed although nothing is known to be wrong with the stack.
func isFault(c check) bool {
	return c.Status == checkFailed && !errors.Is(c.cause, errDenied) && !errors.Is(c.cause, errBrakeAtWork)
}

// isPending reports whether another attempt may pass the check.
func isPending(c check) bool {
	return mayBeLate(c) || errors.Is(c.cause, errThrottled) || errors.Is(c.cause, errTemporary)
}

// isUnanswered is true of a check of the account that says nothing about the stack.
func isUnanswered(c check) bool {
	return errors.Is(c.cause, errTemporary) || errors.Is(c.cause, errUnknown) || errors.Is(c.cause, errDenied)
}

// wasNotTried is true of a check that says nothing about the stack. Other skipped checks have found that they do not apply.
func wasNotTried(c check) bool {
	causes := []error{errEarlierFailure, errHostUnreachable, errDeliveryUntried, errAdmissionClosed, errCannotRun}
	return slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(c.cause, cause) })
}

// after returns the outcome of a repeated probe, in which a check that has failed stays failed until it passes.
//
// Say that "live" has failed, and the repetition gets a 429 at "WebSocket". Reporting only the repetition would blame
// the limit on connections, and hide the fault. So a failure that a 429 may have caused gives way to an earlier one.
func (o outcome) after(earlier outcome) outcome {
	if earlier.throttled {
		return o
	}
	isInconclusive := func(c check) bool { return wasNotTried(c) || (o.throttled && c.Status == checkFailed) }
	var kept []check
	for _, old := range earlier.checks {
		isJudged := slices.ContainsFunc(o.checks, func(c check) bool { return c.Name == old.Name && !isInconclusive(c) })
		if isFault(old) && !isJudged {
			kept = append(kept, old)
		}
	}
	if kept == nil {
		return o
	}
	o.checks = append(slices.DeleteFunc(slices.Clone(o.checks), isInconclusive), kept...)
	o.throttled = false
	o.framesLost = o.framesLost || earlier.framesLost
	return o
}
