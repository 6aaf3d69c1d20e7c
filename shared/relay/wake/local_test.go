package wake

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/queue"
)

// pingingFront has waited for a pong since a time, or waits for none if that is zero.
type pingingFront struct {
	gateway.Front
	since time.Time
}

func (f pingingFront) Stat(context.Context, gateway.Conn) (gateway.Stat, error) {
	return gateway.Stat{WaitingSince: f.since}, nil
}

// The steps follow one connection, with a Limits.Silence of one second.
func TestJobsThatASilentJobSends(t *testing.T) {
	const (
		first = `{"g":"group","m":"member","s":7,"c":"conn"}`
		extra = `{"g":"group","m":"member","s":7,"c":"conn","n":1}`
	)
	w, q := newWaker()
	for _, step := range []struct {
		name      string
		pingSince time.Time
		body      string
		want      []string
	}{
		{"the pong is not overdue yet", noon.Add(-time.Second / 4), first, []string{"silent in 750ms " + first}},
		{"the pong is overdue", noon.Add(-time.Minute), first, []string{"push at once " + first, "silent in 1s " + first}},
		{"the same silence goes on", noon.Add(-time.Minute), first, []string{"silent in 1s " + first}},
		{"the pong has come", time.Time{}, first, []string{"silent in 1m0s " + extra}},
		{"a new silence, whose push has all its tries", noon.Add(-time.Second), extra, []string{"push at once " + first, "silent in 1s " + first}},
		{"the extra check finds no silence", time.Time{}, extra, nil},
	} {
		q.sent = nil
		w.env.Front = pingingFront{since: step.pingSince}
		err := w.jobs.Run(t.Context(), queue.Job{Kind: "silent", Body: []byte(step.body), Attempt: 1})
		var got []string
		for _, j := range q.sent {
			when := "at once"
			if !j.At.IsZero() {
				when = fmt.Sprint("in ", j.At.Sub(noon))
			}
			got = append(got, fmt.Sprintf("%s %s %s", j.Kind, when, j.Body))
			if j.Group != "" {
				t.Errorf("%s: the %s job has the group %q, want none", step.name, j.Kind, j.Group)
			}
		}
		if err != nil || !slices.Equal(got, step.want) {
			t.Errorf("%s: the job sends %q, %v, want %q", step.name, got, err, step.want)
		}
	}
}
