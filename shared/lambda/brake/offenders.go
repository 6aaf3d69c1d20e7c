package brake

import (
	"context"
	"strings"

	"blindpost/shared/relay/limit"
)

// offendersText returns the paragraph of a mail that names the peers that were shut out today, or "". A failure must not
// hold up the mail.
func (b *Brake) offendersText(ctx context.Context) string {
	now := b.Now()
	offenders, err := limit.ListOffenders(ctx, b.Table, now)
	if err != nil {
		b.Log.WarnContext(ctx, "the brake's mail names no peers", "error", err)
	}
	var lines []string
	for _, x := range offenders {
		if !x.At.Before(now.Truncate(day)) {
			lines = append(lines, "  "+x.String()+"\n")
		}
	}
	if len(lines) == 0 {
		return ""
	}
	return "\nThese may have caused it:\n" + strings.Join(lines, "") + "`blindpost admin suspend` keeps an id out, and `admin resume` lets it return.\n"
}
