package fcm

import (
	"context"
	"net/http"
	"regexp"
	"time"

	"blindpost/shared/push"
)

// quotaPause is how long to wait after QUOTA_EXCEEDED, if the response has no Retry-After.
const quotaPause = time.Minute

// response is FCM's response to a push.
type response struct {
	status  int
	header  http.Header
	body    errorBody
	foreign bool // not in Google's format, so something else has responded
}

// errorBody is the body of an error response.
type errorBody struct {
	Error struct {
		Status  string   `json:"status"`
		Message string   `json:"message"`
		Details []detail `json:"details"`
	} `json:"error"`
}

type detail struct {
	Type       string `json:"@type"`
	ErrorCode  string `json:"errorCode"`
	Violations []struct {
		Field string `json:"field"`
	} `json:"fieldViolations"`
}

const fcmError = "type.googleapis.com/google.firebase.fcm.v1.FcmError"

// code returns FCM's error code, or "" if another Google service has responded.
func (a response) code() string {
	for _, d := range a.body.Error.Details {
		if d.Type == fcmError {
			return d.ErrorCode
		}
	}
	return ""
}

var aboutToken = regexp.MustCompile(`(?i)registration token|installation id|\bfid\b`)

// badToken reports whether FCM rejected the push because of its target. FCM also returns
// INVALID_ARGUMENT for an oversized payload or a wrong field. The response either lists the
// offending field or mentions it in the message.
func (a response) badToken() bool {
	if a.code() != "INVALID_ARGUMENT" {
		return false
	}
	named := false
	for _, d := range a.body.Error.Details {
		for _, v := range d.Violations {
			if v.Field != "message.token" && v.Field != "message.fid" {
				return false
			}
			named = true
		}
	}
	return named || aboutToken.MatchString(a.body.Error.Message)
}

// reason returns the error code in a form that is safe to log.
func (a response) reason() string {
	if c := a.code(); c != "" {
		return push.Word(c)
	}
	return push.Word(a.body.Error.Status)
}

// outcome converts a response into the result of Send, and starts or ends the sender's pause.
func (s *Sender) outcome(ctx context.Context, a response) error {
	if a.status == http.StatusOK && !a.foreign {
		s.pause.End()
		return nil
	}
	f := &push.Failure{Provider: provider, Reason: a.reason()}
	wait := func(other time.Duration) time.Duration { return push.RetryAfter(a.header, s.now(), other) }
	switch code := a.code(); {
	case code == "UNREGISTERED" || a.badToken():
		s.pause.End()
		return push.ErrTokenGone
	case code == "SENDER_ID_MISMATCH":
		f.Cause = push.Suspended
		f.After = wait(time.Hour)
		f.Advice = "the phone's app belongs to a different Firebase project than the service account"
		if s.logLimit.Now(s.now()) {
			s.log.ErrorContext(ctx, "FCM rejected a phone's push token; keeping the token", "reason", f.Reason,
				"hint", "push-fcm-account-file must belong to the app's Firebase project")
		}
		return f
	case code == "QUOTA_EXCEEDED" || a.status == http.StatusTooManyRequests:
		f.Cause = push.Unavailable
		f.After = wait(quotaPause)
		return f
	case a.status >= 500:
		f.Cause = push.Unavailable
		f.After = wait(0)
		return s.pause.Begin(s.now(), f)
	case !a.foreign && (code == "INVALID_ARGUMENT" || a.status == http.StatusBadRequest):
		f.Cause = push.Invalid
		return f
	}
	f.Cause = push.Refused
	f.After = wait(0)
	f.Advice = advice(a)
	return s.pause.Begin(s.now(), f)
}

// advice tells the operator what to do when FCM rejects every push.
func advice(a response) string {
	switch {
	case a.foreign:
		return "something between this machine and FCM answers in its place"
	case a.code() == "THIRD_PARTY_AUTH_ERROR":
		return "the project has no valid key for APNs or web push"
	case a.status == http.StatusUnauthorized:
		return "FCM rejected the service account: make a new key for it, and check the clock of this machine"
	case a.status == http.StatusForbidden:
		return "turn on the Firebase Cloud Messaging API in the project, and give the service account permission to send (cloudmessaging.messages.create)"
	case a.status == http.StatusNotFound:
		return "there is no such project: project_id in the service account file is wrong"
	}
	return "see the error codes of FCM"
}
