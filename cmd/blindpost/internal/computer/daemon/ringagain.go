package daemon

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"blindpost/internal/inbox"
)

// This file has the client's side of --repeat, with which a notification rings again until somebody opens it. A repeat
// group identifies one job or alert, so that its next notification ends the repeats of the earlier ones.

const olderProcessRingsOnce = "rings only once, because the background process is of an older version: `blindpost daemon stop` ends it"

// RepeatGroup returns the value of Options.RepeatGroup for the texts that identify a job or an alert. It is a digest,
// because it is stored, and the texts may be long or hold secrets.
func RepeatGroup(identity ...string) string { return shortDigest(identity...) }

func shortDigest(texts ...string) string {
	digest := sha256.New()
	for _, text := range texts {
		fmt.Fprintf(digest, "%d %s", len(text), text)
	}
	return fmt.Sprintf("%x", digest.Sum(nil)[:12])
}

// EndRepeats ends the repeats of the notifications of a group, without sending another. Call [Client.Resume] first,
// because this starts no background process.
func (c Client) EndRepeats(ctx context.Context, group string) error {
	if _, err := c.do(ctx, &statusCall{callHeader: within(controlTimeout)}); errors.Is(err, ErrNotRunning) {
		return nil
	}
	_, err := c.do(ctx, &endRepeatsCall{callHeader: within(controlTimeout), RepeatGroup: group})
	if isFromOlderProcess(err) {
		return nil // it has accepted no repeats with a group
	}
	return err
}

// dropRepeats adapts a call with a RepeatGroup to an older process, which would ring on after the problem is over.
func (call *notifyCall) dropRepeats() {
	if call.Repeat != 0 {
		call.warn(Warning{Problem: inbox.CannotRepeat, Text: "the notification " + olderProcessRingsOnce})
	}
	call.Repeat = 0
	call.RepeatGroup = ""
}

// setWithRepeatIfPossible makes a call that points to a check-in. If an older process refuses its Repeat, it sets the
// alarm without that, and warns once for each alarm. That process cannot record the warning, so an empty file does.
func (c Client) setWithRepeatIfPossible(ctx context.Context, in *inbox.CheckIn, call wireAlarms, o Options) ([]Alarm, error) {
	alarms, err := c.alarmCall(ctx, call, o)
	if in.Repeat == 0 {
		return alarms, err
	}
	place, placeErr := c.place()
	if placeErr != nil {
		return nil, placeErr
	}
	warnedFile := filepath.Join(place.runDir(), "rings-once-"+shortDigest(in.Name))
	if err == nil {
		_ = os.Remove(warnedFile) // there is seldom one
	}
	if !isFromOlderProcess(err) {
		return alarms, err
	}
	in.Repeat = 0
	alarms, err = c.alarmCall(ctx, call, o)
	if err == nil && o.Warn != nil && !existedBeforeCreating(warnedFile) {
		o.Warn(Warning{Problem: inbox.CannotRepeat, Text: "the alarm is set, but " + olderProcessRingsOnce})
	}
	return alarms, err
}

// existedBeforeCreating creates an empty file if it can, and reports whether the file was there already.
func existedBeforeCreating(path string) bool {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err == nil {
		file.Close()
	}
	return errors.Is(err, fs.ErrExist)
}
