package wake

import (
	"errors"
	"fmt"
	"reflect"
	"testing"
	"time"

	"blindpost/shared/push"
	"blindpost/shared/relay/core"
)

// The table specifies the retry policy. A row reads: this job has sent that notification, and got that outcome. So
// this is the action, the pause without jitter, and the next job.
func TestRetryPolicy(t *testing.T) {
	type job = PushBody
	const second, minute, hour = time.Second, time.Minute, time.Hour
	var (
		content = push.Notification{Kind: push.Content}
		quiet   = push.Notification{Kind: push.Content, LowUrgency: true}
		wake    = push.Notification{Kind: push.Wake}

		down       = &push.Failure{Cause: push.Unavailable}
		throttled  = &push.Failure{Cause: push.Unavailable, After: 10 * minute}
		refused    = &push.Failure{Cause: push.Refused}
		suspended  = &push.Failure{Cause: push.Suspended}
		invalid    = &push.Failure{Cause: push.Invalid}
		unanswered = &push.Failure{Cause: push.Unavailable, MaybeSent: true}

		hints  = &core.MessagePush{MailboxID: "mailbox"}
		shared = sharedWake{Number: 1, Until: 2}
	)
	for _, row := range []struct {
		rule    string
		job     job
		sent    push.Notification
		outcome error
		action  retryAction
		wait    time.Duration
		next    job
	}{
		{"a dead token ends the push", job{}, content, fmt.Errorf("%w: %w", push.ErrTokenGone, invalid), giveUp, 0, job{}},
		{"a missing provider ends the push", job{}, content, push.ErrNotConfigured, giveUp, 0, job{}},

		{"the first pause is half a second", job{}, content, down, tryAgain, second / 2, job{Tries: 1}},
		{"the pause doubles", job{Tries: 1}, content, down, tryAgain, second, job{Tries: 2}},
		{"the provider may ask for a longer pause", job{}, content, throttled, tryAgain, 10 * minute, job{Tries: 1}},
		{"a refused key is retried like an outage", job{}, content, refused, tryAgain, second / 2, job{Tries: 1}},
		{"a suspended token is retried like an outage", job{}, content, suspended, tryAgain, second / 2, job{Tries: 1}},
		{"any other error is retried like an outage", job{}, content, errors.New("other"), tryAgain, second / 2, job{Tries: 1}},
		{"the third failure takes over the shared wake", job{Tries: 2}, content, down, takeOverSharedWake, 2 * second, job{Tries: 3}},

		{"a wake keeps its turn", job{Paced: true}, wake, down, tryAgain, second / 2, job{Tries: 1, Paced: true}},
		{"a push with content has no turn to keep", job{Paced: true}, content, down, tryAgain, second / 2, job{Tries: 1}},
		{"a shared wake does not take over again", job{Tries: 3, Shared: shared}, wake, down,
			tryAgain, 4 * second, job{Tries: 4, Paced: true, Shared: shared}},
		{"a shared wake goes on every five minutes", job{Tries: 99, Shared: shared}, wake, down,
			tryAgain, 5 * minute, job{Tries: 100, Paced: true, Shared: shared}},

		{"with hints the pause stays at 8 s", job{Tries: 10, Message: hints}, content, down,
			tryAgain, 8 * second, job{Tries: 11, Message: hints}},
		{"with hints the twelfth failure takes over", job{Tries: 11, Message: hints}, content, down,
			takeOverSharedWake, 8 * second, job{Tries: 12, Message: hints}},
		{"the retry of a repeat has no number", job{Message: &core.MessagePush{MailboxID: "mailbox", Repeat: 4}}, content, down,
			tryAgain, second / 2, job{Tries: 1, Message: hints}},

		{"invalid content uses up its tries, and does not take over", job{}, content, invalid, tryAgain, second / 2, job{Tries: 3}},
		{"so does invalid content with hints", job{Message: hints}, content, invalid, tryAgain, second / 2, job{Tries: 12, Message: hints}},
		{"an invalid wake waits for an hour", job{Paced: true}, wake, invalid, tryAgain, hour, job{Tries: 3, Paced: true}},
		{"a second invalid answer takes over", job{Tries: 3, Paced: true}, wake, invalid, takeOverSharedWake, hour, job{Tries: 4, Paced: true}},

		{"the first unanswered attempt has the usual pause", job{}, content, unanswered, tryAgain, second / 2, job{Tries: 1, Unanswered: 1}},
		{"the second waits for a minute", job{Tries: 1, Unanswered: 1}, content, unanswered, tryAgain, minute, job{Tries: 2, Unanswered: 2}},
		{"an answered failure after it has the usual pause", job{Tries: 2, Unanswered: 2, Message: hints}, content, down,
			tryAgain, 2 * second, job{Tries: 3, Unanswered: 2, Message: hints}},
		{"the third takes over, although tries are left", job{Tries: 2, Unanswered: 2, Message: hints}, content, unanswered,
			takeOverSharedWake, 2 * minute, job{Tries: 3, Unanswered: 3, Message: hints}},
		{"a push of low urgency keeps its content instead", job{Tries: 2, Unanswered: 2, Message: hints}, quiet, unanswered,
			tryAgain, 2 * minute, job{Tries: 3, Unanswered: 3, Message: hints}},
		{"the ninth waits for over two hours", job{Tries: 8, Unanswered: 8, Shared: shared}, wake, unanswered,
			tryAgain, 128 * minute, job{Tries: 9, Unanswered: 9, Paced: true, Shared: shared}},
		{"the tenth ends the push", job{Tries: 9, Unanswered: 9, Shared: shared}, wake, unanswered, giveUp, 0, job{}},

		{"the rest of the job is kept", job{Group: "g", Member: "m", Seq: 1, Conn: "c", Began: 2, Due: 3}, content, down,
			tryAgain, second / 2, job{Group: "g", Member: "m", Seq: 1, Conn: "c", Began: 2, Due: 3, Tries: 1}},
	} {
		want := retryPlan{action: row.action, next: row.next, wait: row.wait}
		if got := planRetry(row.job, row.sent, row.outcome); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: planRetry = %+v, want %+v", row.rule, got, want)
		}
	}
}

func TestPlanRetryLeavesItsJobUnchanged(t *testing.T) {
	b := PushBody{Message: &core.MessagePush{Repeat: 4}}
	planRetry(b, push.Notification{}, errors.New("down"))
	if b.Message.Repeat != 4 {
		t.Errorf("Repeat = %d after planRetry, want 4", b.Message.Repeat)
	}
}
