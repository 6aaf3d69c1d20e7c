package core_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/test/relaytest"
	"blindpost/shared/gateway"
	"blindpost/shared/queue"
)

// These tests cover the jobs that belong to a connection. They name jobs by their stored kinds: "gone" takes the member
// of a lost connection offline, "end" closes the connection and deletes its record, "pump" drains a backlog,
// "silent" checks whether a peer is still active, and "presence" announces a member again.

func TestCloseGetsANewJobBeforeTheQueueGivesUp(t *testing.T) {
	h := relaytest.NewPairedRelay(t)
	h.Front.CloseFails = h.Phone.ID
	h.Relay.Runtime.EndLost(h.Ctx, "", h.Phone.ID)
	end := h.Job("end")
	relaytest.Want(t, "two attempts fail", []bool{end() != nil, end() != nil}, []bool{true, true})
	relaytest.Want(t, "jobs of the third", h.JobsOf(end), "end")
}

func TestJobsForAnEndedConnectionQueueNoMore(t *testing.T) {
	h := relaytest.NewPairedRelay(t)
	h.Relay.Runtime.EndLost(h.Ctx, "", h.Phone.ID)
	h.Relay.Sessions.ReportLost(h.Ctx, h.Member(t, 1))
	end := h.Job("end")
	gone := h.Job("gone")
	h.Disconnect(h.Phone)
	relaytest.Want(t, "jobs", h.JobsOf(end)+h.JobsOf(gone), "")
	relaytest.Want(t, "jobs of a second attempt, which cannot know", h.JobsOf(gone), "presence end")
}

// unopened has a job whose connection never opens.
type unopened struct{ relaytest.Refuser }

func (unopened) Job(context.Context, queue.Job) error { return gateway.ErrNotOpen }

func TestJobWaitsAMomentForItsConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := relaytest.NewPairedRelay(t)
		began := time.Now()
		h.Relay.Use(unopened{})
		h.JobsOf(func() error { return h.Relay.Job(h.Ctx, queue.Job{Kind: "refuser.x", Attempt: 2}) })
		relaytest.Want(t, "the next job", h.Jobs, []queue.Job{{Kind: "refuser.x", At: h.Now.Add(time.Second)}})
		relaytest.Want(t, "the wait", time.Since(began), 630*time.Millisecond)
	})
}
