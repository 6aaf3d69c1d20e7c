//go:build !noaws

package deploy

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"

	"blindpost/cmd/blindpost/internal/cli/terminal"
)

// progress shows the state of a stack change. In a terminal it rewrites one line in place. In a file or pipe it prints
// a line when the activity changes, and otherwise once per progressInterval.
type progress struct {
	out     io.Writer
	inPlace bool
	began   time.Time

	activity, detail string
	line             string    // made of those, with the time
	pending          bool      // end has something to print
	printed          time.Time // when a log last got a line
}

// progressInterval is the time between two lines in a log.
const progressInterval = 20 * time.Second

func newProgress(out io.Writer, now time.Time) *progress {
	_, _, isTerminal := terminal.Size(out)
	return &progress{out: out, inPlace: isTerminal, began: now}
}

// show updates the line. A new activity begins a new one.
func (p *progress) show(now time.Time, activity, detail string) {
	begins := activity != p.activity
	if begins {
		p.end()
	}
	due := begins || now.Sub(p.printed) >= progressInterval
	p.pending = p.pending || p.inPlace || due || detail != p.detail
	p.activity = activity
	p.detail = detail
	elapsed := int(now.Sub(p.began).Seconds())
	p.line = fmt.Sprintf("%s: %s (%d:%02d)", activity, detail, elapsed/60, elapsed%60)
	switch {
	case p.inPlace:
		fmt.Fprintf(p.out, "\r%-60s", p.line)
	case due:
		p.end()
		p.printed = now
	}
}

// end completes the line, so that other output can follow.
func (p *progress) end() {
	switch {
	case !p.pending:
	case p.inPlace:
		fmt.Fprintln(p.out)
	default:
		fmt.Fprintln(p.out, p.line)
	}
	p.pending = false
}

// activityOf names what CloudFormation does in a state, or has just done.
func activityOf(s types.StackStatus) string {
	switch status := string(s); {
	case strings.Contains(status, "ROLLBACK"):
		return "Rolling back"
	case strings.HasPrefix(status, "CREATE"):
		return "Creating the stack"
	case strings.HasPrefix(status, "DELETE"):
		return "Deleting the stack"
	}
	return "Updating the stack"
}
