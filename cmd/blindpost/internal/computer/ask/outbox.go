package ask

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/computer/daemon"
	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/internal/app/inbox"
)

// problemLost is how status names notifications that the outbox or a phone counts as lost.
const problemLost inbox.Problem = "notifications_lost"

// outboxReport is the outbox in the output of status.
type outboxReport struct {
	Waiting      int       `json:"waiting"`
	WaitingSince time.Time `json:"waiting_since,omitzero"`
	Repeating    int       `json:"repeating"`
	// Lost counts what the outbox has given up. LostByPhone has the phones' own counts, which include that.
	Lost        int            `json:"lost"`
	LostByPhone map[string]int `json:"lost_by_phone,omitempty"`
}

// addOutbox reports what waits, and names each loss as a problem.
func (r *statusReport) addOutbox(reply daemon.Report) {
	o := reply.Outbox
	if o == nil {
		return
	}
	r.Outbox = &outboxReport{Waiting: o.Waiting, WaitingSince: o.Oldest.UTC(), Repeating: o.Repeating, Lost: o.Lost.Count, LostByPhone: map[string]int{}}
	add := func(problem inbox.Problem, phone, text string) {
		r.Problems = append(r.Problems, ipc.Warning{Problem: problem, Phone: phone, Text: text})
	}
	if o.Fault != "" {
		add(ipc.OutboxFault, "", o.Fault)
	}
	for _, name := range o.CheckIns {
		add(problemCheckInWaits, "", fmt.Sprintf("the check-in of %q has not reached the relay yet, and will be retried", strings.TrimSpace(name)))
	}
	if o.Refusal != "" {
		add(inbox.NotAccepted, "", "the relay has refused queued notifications, which will be retried: "+terminal.SanitizeLine(o.Refusal))
	}
	if o.Lost.Count > 0 {
		add(problemLost, "", fmt.Sprintf("the outbox has dropped %s, the last at %s: it was full, or seven days had passed, or their phones were removed",
			terminal.Plural(o.Lost.Count, "notification"), localTime(o.Lost.Last)))
	}
	for _, missed := range o.Missed {
		for _, phone := range reply.Phones {
			if phone.Key == missed.Phone {
				r.Outbox.LostByPhone[phone.Name] = missed.Count
				add(problemLost, phone.Name, fmt.Sprintf("%s has lost %s: open the app more often, and dismiss the count there",
					phone.Name, terminal.Plural(missed.Count, "notification")))
			}
		}
	}
}

// outboxReason names the rate limit as the reason why notifications wait, unless a missing connection or a refusal
// explains it.
func (r *statusReport) outboxReason() string {
	refused := slices.ContainsFunc(r.Problems, func(w ipc.Warning) bool { return w.Problem == inbox.NotAccepted })
	if r.Outbox.Waiting == 0 || !r.Connected || refused {
		return ""
	}
	return "; they are sent as the relay's rate limit allows"
}

func (o *outboxReport) String() string {
	var parts []string
	if o.Waiting > 0 {
		parts = append(parts, terminal.Plural(o.Waiting, "notification")+" waiting since "+localTime(o.WaitingSince))
	}
	if o.Repeating > 0 {
		parts = append(parts, terminal.Plural(o.Repeating, "reminder")+" still to ring")
	}
	if len(parts) == 0 {
		return "empty"
	}
	return strings.Join(parts, ", ")
}
