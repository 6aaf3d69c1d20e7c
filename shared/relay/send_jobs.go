package relay

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/push"
	"blindpost/shared/queue"
)

// Kinds of jobs of the core. Those of a dialect carry its name as a prefix.
const (
	// JobPush wakes a member for which a frame waits.
	JobPush = "push"

	jobLost   = "gone"   // a connection is lost: its member leaves
	jobEnd    = "end"    // a connection ends, though its front has not said so, or its Disconnect failed
	jobSilent = "silent" // a connection is looked at that may not answer

	jobForget = "forget" // what a push service keeps about the token of a removed member is deleted

	jobSuspended = "suspended" // connections that a suspended group has still opened are closed

	jobDrain = "pump" // what waits for the member of a connection is to be posted
)

// JobKinds are the kinds of the core's jobs.
func JobKinds() []string {
	return []string{JobPush, jobLost, jobEnd, jobSilent, jobForget, jobSuspended, jobDrain}
}

// jobBody is the body of the core's jobs. It holds no content, and a token only where nothing
// else does any more.
type jobBody struct {
	Group  string       `json:"g,omitempty"`
	Member string       `json:"m,omitempty"`
	Seq    int64        `json:"s,omitempty"`
	Conn   gateway.Conn `json:"c,omitempty"`
	// Of a push: a wake that has waited for its turn, and how often it has failed.
	InTurn bool `json:"w,omitempty"`
	Tries  int  `json:"n,omitempty"`
	// Due is when it was due by the clock of that time, in Unix milliseconds.
	Due int64 `json:"u,omitempty"`
	// Wait is how long a look for a sign of life has waited after the one before.
	Wait time.Duration `json:"l,omitempty"`
	// Of a removed member.
	Token    string        `json:"t,omitempty"`
	Platform push.Platform `json:"p,omitempty"`
	// Dialect and At are those of Conn, if it may not be open yet.
	Dialect string    `json:"d,omitempty"`
	At      time.Time `json:"a,omitzero"`
}

func (r *Relay) sendJob(ctx context.Context, kind, group string, b jobBody) error {
	return r.sendJobAt(ctx, kind, group, b, time.Time{})
}

func (r *Relay) sendJobAt(ctx context.Context, kind, group string, b jobBody, at time.Time) error {
	body, err := json.Marshal(b)
	if err != nil {
		return fmt.Errorf("failed to encode a job: %w", err)
	}
	return r.enqueue(ctx, queue.Job{Kind: kind, Group: group, Body: body, At: at})
}

func (r *Relay) enqueue(ctx context.Context, j queue.Job) error {
	if err := r.queue.Send(ctx, j); err != nil {
		return fmt.Errorf("failed to send a job: %w", err)
	}
	return nil
}

// Later sends a job of a dialect, to run at a time.
func (r *Relay) Later(ctx context.Context, d Dialect, kind string, body []byte, at time.Time) error {
	return r.enqueue(ctx, queue.Job{Kind: d.Name() + "." + kind, Body: body, At: at})
}

// DrainLater has the keeper drain a connection, at a time or now. Where the frames of a
// connection wait in a queue, that comes before the frames that arrive after the job was
// sent; with a time in the future, before those that arrive after that time. Of a
// connection that may not be open yet, c has Dialect and At.
func (r *Relay) DrainLater(ctx context.Context, c *Conn, at time.Time) error {
	b := jobBody{Conn: c.ID, Dialect: c.Dialect, At: c.At}
	if !at.IsZero() {
		b.Due = at.UnixMilli()
	}
	return r.sendJobAt(ctx, jobDrain, string(c.ID), b, at)
}

// ReportLost sends a job that lets m leave: a post has found its connection gone. It is
// a job because the caller holds another member.
func (r *Relay) ReportLost(ctx context.Context, m *Member) {
	b := jobBody{Group: m.Group, Member: m.Key, Conn: m.Conn}
	if err := r.sendJob(ctx, jobLost, string(m.Conn), b); err != nil {
		if r.distributed { // it may be open, and has missed a post
			err = errors.Join(err, r.ForceClose(ctx, m.Conn, gateway.CloseGoingAway, "connection was taken for lost"))
		}
		r.log.WarnContext(ctx, "failed to report a lost connection", "error", err)
	}
}
