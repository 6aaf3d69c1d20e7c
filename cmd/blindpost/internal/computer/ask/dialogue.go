package ask

import (
	"bufio"
	"context"
	"io"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/cli/terminal"
)

// dialogue asks the person at the terminal, and takes no answer that was typed before its question.
type dialogue struct {
	screen *terminal.Screen
	typed  <-chan typedLine
}

// answer returns the next line that was typed after the time asked, in lower case and without spaces. It discards
// earlier lines, and prints the warning early for each, unless that is empty.
func (d dialogue) answer(ctx context.Context, asked time.Time, early string) (text string, ok bool) {
	for {
		select {
		case l, more := <-d.typed:
			if !more || !l.at.Before(asked) {
				return strings.ToLower(strings.Join(strings.Fields(l.text), "")), more
			}
			if early != "" {
				d.screen.Warn("%s", early)
			}
		case <-ctx.Done():
			return "", false
		}
	}
}

// compareDigits reports whether the person says that a phone shows the same digits. It warns with ended if the input
// ends first.
func (d dialogue) compareDigits(ctx context.Context, intro, digits, ended string) bool {
	asked := time.Now()
	d.screen.Print("%s Compare these digits with those that it shows:\n\n    %s\n\nAre they the same: y or n?", intro, digits)
	for {
		switch text, more := d.answer(ctx, asked, "What was typed before the question does not count: y or n?"); {
		case ctx.Err() != nil:
			return false
		case !more:
			d.screen.Warn("%s", ended)
			return false
		case text == "y" || text == "yes" || text == strings.ReplaceAll(digits, " ", ""):
			return true
		case text == "n" || text == "no":
			return false
		default:
			d.screen.Warn("Are the digits the same: y or n?")
		}
	}
}

type typedLine struct {
	text string
	at   time.Time
}

// maxTypedAhead bounds the lines that wait for the question. More end the input, so that `yes` answers nothing.
const maxTypedAhead = 64

// readLines reads from the start, so that it knows which lines came before the question.
func readLines(ctx context.Context, r io.Reader) <-chan typedLine {
	lines := make(chan typedLine, maxTypedAhead)
	go func() {
		defer close(lines)
		for s := bufio.NewScanner(r); s.Scan() && ctx.Err() == nil && len(lines) < cap(lines); {
			lines <- typedLine{s.Text(), time.Now()}
		}
	}()
	return lines
}
