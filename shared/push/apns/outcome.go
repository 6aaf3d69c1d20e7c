package apns

import (
	"cmp"
	"net/http"
	"time"

	"blindpost/shared/push"
)

// advice tells the operator how to fix the cause of a rejection. It returns "" if the reason is not
// one that the operator can fix.
func advice(reason string) string {
	switch reason {
	case "InvalidProviderToken", "MissingProviderToken", "Forbidden", "UnrelatedKeyIdInToken", "BadCertificate", "BadCertificateEnvironment":
		return checkKey
	case "BadEnvironmentKeyInToken", "BadEnvironmentKeyIdInToken": // as APNs sends it, and as Apple documents it
		return "the key is not for this environment: check push-apns-environment"
	case "ExpiredProviderToken":
		return "the clock of this machine is wrong: set it"
	case "TopicDisallowed":
		return "the team may not push to this app: check push-apns-topic"
	case "BadTopic", "MissingTopic":
		return "push-apns-topic must be the bundle id of the app"
	}
	return ""
}

const checkKey = "check push-apns-key-id and push-apns-team-id, and that the key is not revoked"

// outcome converts a response from env into the result of Send, and starts or ends the pause of
// env. The caller has already dealt with a wrong environment or topic.
func (s *Sender) outcome(env Environment, n push.Notification, a response) error {
	f := &push.Failure{Provider: provider, Reason: a.Reason, After: a.after}
	switch {
	case a.accepted():
		s.pauses[env].End()
		return nil
	case a.tokenGone():
		// The provider token was good.
		s.pauses[env].End()
		if a.Timestamp > 0 && n.TokenAt.After(time.UnixMilli(int64(a.Timestamp))) {
			// The app was reinstalled and received the same token.
			f.Cause = push.Suspended
			return f
		}
		return push.ErrTokenGone
	case a.Reason == "TooManyRequests":
		f.Cause = push.Unavailable // too many for this phone
		return f
	case a.Reason == "TooManyProviderTokenUpdates":
		// Another process signs with the same key at another time.
		f.Cause = push.Unavailable
		return s.pauses[env].Begin(s.now(), f)
	case a.unavailable():
		f.Cause = push.Unavailable
		return s.pauses[env].Begin(s.now(), f)
	case advice(a.Reason) != "" || a.status == http.StatusForbidden:
		f.Cause = push.Refused
		f.Advice = cmp.Or(advice(a.Reason), checkKey)
		return s.pauses[env].Begin(s.now(), f)
	case a.status < 400 || a.Reason == unknown:
		f.Cause = push.Refused
		f.Advice = "something between this machine and APNs answers in its place"
		return s.pauses[env].Begin(s.now(), f)
	}
	f.Cause = push.Invalid
	return f
}
