package sqs

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"time"

	"blindpost/shared/queue"
)

// body is the JSON form of a job.
type body struct {
	Kind  string `json:"kind"`
	Group string `json:"group,omitempty"`
	Body  []byte `json:"body,omitempty"` // base64
	At    int64  `json:"at,omitempty"`   // milliseconds since 1970, 0 for now
	// Left is how many milliseconds a scheduled job must still wait after this message's delay. It
	// caps the wait, so that setting the clock back does not delay the job.
	Left *int64 `json:"left,omitempty"`
	// Since is the time from which Left counts, by the clock of SQS, if an earlier message
	// has begun the wait.
	Since int64 `json:"since,omitempty"`
}

func encodeJob(j queue.Job, left time.Duration, since time.Time) (string, error) {
	m := body{Kind: j.Kind, Group: j.Group, Body: j.Body, At: milliseconds(j.At), Since: milliseconds(since)}
	if m.At != 0 {
		m.Left = new((left + time.Millisecond - 1).Milliseconds())
	}
	b, err := json.Marshal(m)
	if err != nil {
		return "", fmt.Errorf("failed to encode a job: %w", err)
	}
	return string(b), nil
}

// decodeJob decodes a job, and returns its remaining wait. Its errors do not quote the job.
func decodeJob(m Message) (queue.Job, time.Duration, error) {
	var b body
	if err := json.Unmarshal([]byte(m.Body), &b); err != nil {
		return queue.Job{}, 0, errors.New("failed to decode a job: malformed JSON")
	}
	if b.Kind == "" {
		return queue.Job{}, 0, errors.New("failed to decode a job: it has no kind")
	}
	j := queue.Job{Kind: b.Kind, Group: b.Group, Body: b.Body, At: fromMilliseconds(b.At)}
	if b.Left == nil {
		return j, math.MaxInt64, nil // an earlier release has sent it
	}
	if b.Since > 0 {
		*b.Left -= max(0, milliseconds(m.sent)-b.Since)
	}
	return j, time.Duration(min(max(0, *b.Left), math.MaxInt64/int64(time.Millisecond))) * time.Millisecond, nil
}
