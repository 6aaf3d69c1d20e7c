package run

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/computer/readable"
	"blindpost/internal/app/inbox"
)

const (
	defaultSource = "run"
	// defaultTail is the default of --tail.
	defaultTail = 20
	// lastBytes is the size limit for up to defaultTail lines of output, so that the report fits into a push.
	lastBytes = 2000

	undeliveredWarning = "some output was not delivered, because the reader of its pipe had gone"
)

// notification builds the report for the phone, with the last tail lines of output. doubt says why those lines may have
// been decoded wrongly, and is usually empty.
func (r result) notification(name, source string, tail int) (n inbox.Notification, doubt string) {
	n = inbox.Notification{Title: "Failed: " + name, Source: source, Priority: inbox.PriorityHigh}
	took := r.took.Round(time.Second)
	if r.took < 10*time.Second {
		took = r.took.Round(10 * time.Millisecond)
	}
	switch {
	case r.status == 0:
		n.Title = "Done: " + name
		n.Priority = ""
		n.Body = fmt.Sprintf("It took %v.", took)
	case r.signal != 0:
		n.Body = fmt.Sprintf("Signal %d (%v) after %v.", int(r.signal), r.signal, took)
	default:
		n.Body = fmt.Sprintf("Exit status %d after %v.", r.status, took)
	}
	if r.err != nil {
		n.Body += "\n" + readable.Cut(strings.ToValidUTF8(r.err.Error(), "\ufffd"), lastBytes, " … ")
	}
	if r.streams.hasUndelivered() {
		n.Body += "\n" + undeliveredWarning
	}
	if tail == 0 {
		return n, ""
	}
	output, remark := r.streams.transcript.tail(tail)
	if tail <= defaultTail { // more lines are cut like any other notification
		output.text = readable.Cut(output.text, lastBytes, readable.CutMark)
	}
	for _, paragraph := range slices.Concat(r.streams.transcript.remarks, []string{remark, output.text}) {
		if paragraph != "" {
			n.Body += "\n\n" + paragraph
		}
	}
	return n, output.doubt
}
