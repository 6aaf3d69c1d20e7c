package webpush

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"blindpost/shared/push"
)

// rejectedPause is the delay before retrying a push that will probably be rejected again.
const rejectedPause = time.Hour

// keyMismatches are the words with which Apple, Google and Mozilla refuse a subscription that was made
// for another VAPID key. Their status codes are the same as for a bad token, which is the relay's fault.
var keyMismatches = []string{
	"VapidPkHashMismatch",
	"do not correspond to the credentials used to create the subscription",
	"VAPID public key mismatch",
}

// outcome turns the answer of a push service into the error of Send.
func (s *Sender) outcome(res *http.Response, body []byte) error {
	code := res.StatusCode
	if code/100 == 2 {
		return nil
	}
	f := &push.Failure{Provider: provider, Reason: reason(code, body)}
	switch {
	case code == http.StatusNotFound || code == http.StatusGone:
		return fmt.Errorf("%w: %w", push.ErrTokenGone, f)
	case code/100 == 4 && slices.ContainsFunc(keyMismatches, func(text string) bool { return bytes.Contains(body, []byte(text)) }):
		f.Reason = "the subscription was made for another VAPID key"
		return fmt.Errorf("%w: %w", push.ErrTokenGone, f)
	case code == http.StatusTooManyRequests || code/100 == 5:
		f.Cause = push.Unavailable
		f.After = push.RetryAfter(res.Header, s.o.Now(), 0)
	case code == http.StatusRequestEntityTooLarge:
		f.Cause = push.Invalid
	default:
		// One client's subscription says nothing about the others, so this never counts as refused.
		f.Cause = push.Suspended
		f.After = rejectedPause
		f.Advice = "check this machine's clock and web-push-subject; the subscription may also be for another VAPID key, which opening the app repairs"
	}
	return f
}

// reason returns Apple's error code, or else the status with Mozilla's error number. Free text is
// left out, because it may quote the subscription.
func reason(status int, body []byte) string {
	var answer struct {
		Reason string
		Errno  uint16
	}
	_ = json.Unmarshal(body, &answer) // other services answer in plain text
	switch {
	case push.Word(answer.Reason) == answer.Reason:
		return answer.Reason
	case answer.Errno != 0:
		return fmt.Sprintf("status %d, errno %d", status, answer.Errno)
	}
	return "status " + strconv.Itoa(status)
}

// unanswered is the error of Send for a request without an answer. written says that the service may
// have received it.
func unanswered(ctx context.Context, err error, written bool) error {
	if errors.Is(err, errPrivate) {
		return &push.Failure{Cause: push.Unavailable, Provider: provider, Reason: errPrivate.Error(), Advice: "if that is intended, list it in web-push-hosts"}
	}
	err = push.Unanswered(ctx, provider, err)
	if f, ok := errors.AsType[*push.Failure](err); ok {
		f.MaybeSent = written
	} else if written { // ctx has ended
		return fmt.Errorf("%w: %w", err, &push.Failure{Cause: push.Unavailable, Provider: provider, Reason: "no answer in time", MaybeSent: true})
	}
	return err
}
