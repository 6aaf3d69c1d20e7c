package admin

import (
	"fmt"
	"io"
	"strings"
	"time"
)

// progress shows the steps of a long task. In a terminal it redraws one line, and elsewhere it
// prints a line every ten seconds.
type progress struct {
	w        io.Writer
	terminal bool
	now      func() time.Time

	step                    string
	done, total             int
	began, updated, printed time.Time
}

// show records that done of total items of a step are finished. A total of 0 means that the total is unknown.
func (p *progress) show(step string, done, total int) {
	if step != p.step {
		p.end()
		p.began = p.updated
		p.printed = p.updated
	}
	p.step = step
	p.done = done
	p.total = total
	p.updated = p.now()
	switch since := p.updated.Sub(p.printed); {
	case p.terminal && since >= 100*time.Millisecond:
		p.print("\r")
	case since >= 10*time.Second && done != total:
		p.print("\n")
	}
}

// end prints the last state of a step.
func (p *progress) end() {
	if p.step != "" {
		p.print("\n")
	}
}

func (p *progress) print(end string) {
	const width = 16
	p.printed = p.updated
	rate := float64(p.done) / max(p.updated.Sub(p.began), time.Millisecond).Seconds()
	line := fmt.Sprintf("%-19s %d items, %.0f/s", p.step, p.done, rate)
	if p.done <= p.total {
		left := time.Duration(float64(p.total-p.done)/rate) * time.Second
		line = fmt.Sprintf("%-19s [%-*s] %d of %d, %.0f/s, %s left", p.step, width, strings.Repeat("#", width*p.done/p.total), p.done, p.total, rate, left)
	}
	if p.terminal {
		line = fmt.Sprintf("%-79s", line) // the padding erases the previous line
	}
	fmt.Fprint(p.w, line, end)
}
