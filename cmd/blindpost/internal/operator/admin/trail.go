package admin

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"blindpost/shared/relay/admin"
)

func adminTrail(ctx context.Context, call adminCall) error {
	if call.stack != "" {
		return stackTrail(ctx, call)
	}
	return simpleCommand(printTrail)(ctx, call)
}

// printTrail prints the delivery log (the "trail"), which records what happened to each stored message.
func printTrail(call adminCall, t admin.Trail) error {
	call.say("%s since %s UTC", t.ID, t.Since.Format(time.DateTime))
	if len(t.Entries) == 0 {
		call.say("Nothing has happened to a stored message since then. The trail does not go back any further.")
		return nil
	}
	rows := [][]string{{"TIME", "FROM", "TO", "MESSAGE", "SIZE", "WHAT"}}
	for _, e := range t.Entries {
		message := cmp.Or(e.Message, "-")
		size := "-"
		if e.Count > 0 {
			message = fmt.Sprintf("%d in all", e.Count)
		}
		if e.Bytes > 0 {
			size = bytesText(int64(e.Bytes))
		}
		what := strings.TrimSuffix(e.What+": "+e.Why, ": ")
		rows = append(rows, []string{e.At.Format(time.StampMilli), cmp.Or(e.From, "-"), cmp.Or(e.To, "-"), message, size, what})
	}
	return call.table(rows...)
}
