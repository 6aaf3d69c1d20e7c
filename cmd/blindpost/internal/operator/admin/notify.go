package admin

import (
	"context"
	"errors"
	"flag"
	"fmt"

	"blindpost/shared/push"
	"blindpost/shared/relay/admin"
	"blindpost/shared/relay/wake"
)

func addNoticeFlags(f *flag.FlagSet, n *push.Notice) {
	f.StringVar(&n.ID, "notice-id", "", "with notify: your `name` for the notice; a repeat with the same name and words rings no phone twice")
	f.StringVar(&n.Title, "title", "", "with notify: the notice's `title`")
	f.StringVar(&n.Text, "text", "", "with notify: the notice's `text`")
	f.StringVar(&n.Data, "data", "", "with notify: `text` for your own app, which is not shown")
	f.Int64Var(&n.TTLSeconds, "ttl-seconds", 0, "with notify: how many `seconds` a push service keeps the notice, if not a day")
}

// checkNotice checks the flags of a notice. `suspend --text WHY` must not seem to have told anybody.
func (call adminCall) checkNotice() error {
	n := call.request.Notice
	switch {
	case call.name == "notify" && (n.ID == "" || n.Text == ""):
		return errors.New("notify must have --notice-id and --text")
	case call.name == "notify":
		return n.Validate()
	case n != push.Notice{}:
		return errors.New("only notify may have --notice-id, --title, --text, --data or --ttl-seconds")
	}
	return nil
}

func adminNotify(ctx context.Context, call adminCall) error {
	var done admin.Done
	if err := call.do(ctx, "notify", &done); err != nil {
		return err
	}
	phones := notified{}.plus(done)
	err := report(call, done, func(call adminCall, d admin.Done) error {
		call.say("%s: %s", d.ID, phones)
		return nil
	})
	return errors.Join(err, call.concludeNotify(phones))
}

// notified counts phones by what has become of a notice.
type notified struct {
	pushed int
	admin.Unreached
}

// plus adds the phones of a result. That of a line which has failed has none.
func (n notified) plus(d admin.Done) notified {
	if d.Unreached == nil {
		return n
	}
	n.pushed += d.Count
	n.Pending += d.Pending
	n.NoPush += d.NoPush
	n.RateLimited += d.RateLimited
	return n
}

func (n notified) String() string {
	text := fmt.Sprintf("%d pushed, %d pending, %d cannot ring", n.pushed, n.Pending, n.NoPush)
	if n.RateLimited > 0 {
		text += fmt.Sprintf(", %d over the daily limit", n.RateLimited)
	}
	return text
}

// concludeNotify explains the phones that have not got the notice. It fails if the daily limit has refused one, or if none
// can ring. That some cannot is normal in a fleet.
func (call adminCall) concludeNotify(n notified) error {
	all := n.pushed + n.Pending + n.NoPush + n.RateLimited
	if n.NoPush > 0 {
		call.note("%d of %d phones cannot ring: the app has not asked for notices, or has no push token that can carry one.", n.NoPush, all)
	}
	if n.Pending > 0 {
		call.note("%d of %d phones are pending. Repeat the command after a few minutes to learn their outcome.", n.Pending, all)
	}
	switch {
	case n.RateLimited > 0:
		return fmt.Errorf("%d of %d phones were refused, because a phone gets at most %d notices a day; repeat the command after midnight UTC",
			n.RateLimited, all, wake.NoticesPerDay)
	case all == 0:
		return errors.New("there is no approved phone to notify")
	case all == n.NoPush:
		return errors.New("no phone can ring")
	}
	return nil
}
