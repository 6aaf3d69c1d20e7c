package daemon

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/computer/readable"
	"blindpost/internal/app/inbox"
)

// The problems that a [Client] finds by itself.
const (
	// Repeated says that a call is made again, through a new background process.
	Repeated inbox.Problem = "repeated"
	// Encoding says that a text may have been decoded wrongly.
	Encoding inbox.Problem = "encoding"
)

// decode returns a text as UTF-8. If that is a guess, it says so to warn, which may be nil.
func decode(input, text string, warn func(Warning)) string {
	text, reason := readable.Decode([]byte(text))
	if reason != "" && warn != nil {
		warn(Warning{Problem: Encoding, Text: input + " " + reason})
	}
	return text
}

// Describe words a warning: the cause, and the next step. phone is the name of the phone that it is about.
func Describe(p Place, w inbox.Warning, phone string) string {
	if w.Problem == inbox.NoPasskey || w.Problem == inbox.Unverified {
		return describePasskey(p, w, phone)
	}
	if w.Problem == inbox.CannotShowAlarms {
		return describeCannotShowAlarms(p, phone)
	}
	if w.Problem == inbox.PictureLeftOut {
		return describePictureLeftOut(p, w, phone)
	}
	if w.Problem == inbox.CannotShow {
		return fmt.Sprintf("the app on %s cannot show this request, and gets a notice instead: %s", phone, adviseAppUpdate(p))
	}
	if w.Problem == inbox.AlarmRingsOnce {
		return describeAlarmRingsOnce(p, phone)
	}
	if w.Problem != inbox.UnknownToRelay {
		return describe(w, phone)
	}
	if p.IsSecret() {
		return fmt.Sprintf("the relay does not know %s: if it was removed or replaced, export again; otherwise pair it again in the state that was exported, and export that again", phone)
	}
	remove := []string{"remove", phone}
	if strings.HasPrefix(phone, "-") {
		remove = []string{"remove", "--", phone}
	}
	return fmt.Sprintf("the relay does not know %s: pair it again with `%s`, or remove it with `%s`",
		phone, p.command(os.Environ(), "pair", "--replace", phone), p.command(os.Environ(), "phones", remove...))
}

// describe words the warnings whose next step is the same for all states.
func describe(w inbox.Warning, phone string) string {
	reason := ""
	if w.Reason != "" {
		reason = " (" + terminal.SanitizeLine(w.Reason) + ")"
	}
	switch w.Problem {
	case inbox.NoSubscription:
		return fmt.Sprintf("%s cannot ring, because it has no push subscription: open the app on it and allow notifications", phone)
	case inbox.NoProvider:
		return fmt.Sprintf("%s cannot ring, because the relay cannot push to this kind of phone%s: check the relay's push settings, or keep the app open", phone, reason)
	case inbox.SubscriptionGone:
		return fmt.Sprintf("%s cannot ring, because its push subscription has ended%s: open the app on it once to renew it", phone, reason)
	case inbox.PushFailing:
		return fmt.Sprintf("%s may not ring, because the last push to it failed%s: send a test notification from the app's settings, and see the relay's log", phone, reason)
	case inbox.PushUnknown:
		return fmt.Sprintf("the relay did not report in time whether %s rings: allow a longer --timeout, or upgrade the relay if it is an older version", phone)
	case inbox.NotAccepted:
		return fmt.Sprintf("the relay has refused it for %s%s", phone, reason)
	case inbox.PhoneClock:
		return fmt.Sprintf("the clock of %s is %s this computer's, and at a difference of seven days they drop each other's messages: set the clock", phone, offset(w.Offset))
	case inbox.ComputerClock:
		return fmt.Sprintf("this computer's clock is %s the relay's, and at a difference of seven days phones drop its messages: set the clock", offset(w.Offset))
	case inbox.SharedClock:
		return fmt.Sprintf("this computer's clock is %s the relay's, so %s may drop the messages of jobs that share this secret: "+
			"set the clock, or update the web app there (close it completely and open it again) and export again", offset(w.Offset), phone)
	case inbox.Delayed:
		return fmt.Sprintf("it has not been sent to %s yet, because %s", phone, cmp.Or(w.Reason, "the connection is slow or the relay limits the rate"))
	case inbox.NotQueued:
		return fmt.Sprintf("the notification cannot be queued%s, so this command waits for the relay", cmp.Or(reason, " (an exported secret has no outbox that outlives the job)"))
	case inbox.CannotRepeat:
		return fmt.Sprintf("%s rings only once, because only the current web app says what was opened: if it has an older one, close it completely and open it again", phone)
	case inbox.NotToldBack:
		return fmt.Sprintf("the alarm had rung, and the phones may not know that check-ins have resumed%s: the next check-in tells them", reason)
	case inbox.NotToldCancelled:
		return fmt.Sprintf("the alarm is cancelled, but the phones may still show that it has rung%s: dismiss it there", reason)
	case inbox.Unsaved:
		return fmt.Sprintf("the state cannot be saved%s: notifications are still sent, but `ask` fails until it can", reason)
	}
	return string(w.Problem) + reason
}

func offset(ahead time.Duration) string {
	size := ahead.Abs().Round(time.Second).String()
	if days := int(ahead.Abs().Round(24*time.Hour) / (24 * time.Hour)); days > 2 {
		size = terminal.Plural(days, "day")
	}
	if ahead < 0 {
		return size + " behind"
	}
	return size + " ahead of"
}
