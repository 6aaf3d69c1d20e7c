package wiring_test

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"blindpost/internal/aws/stackspec"
	"blindpost/internal/test/emulator/apigwtest"
	"blindpost/internal/test/emulator/inprocess"
	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/dialect/skald"
	"blindpost/shared/lambda/wiring"
	"blindpost/shared/push"
	"blindpost/shared/relay/admin"
)

// byOperator marks the context of the calls that `blindpost admin --aws` makes.
type byOperator struct{}

// enrolment is a private stack, and an operator who works with the sweeper's settings as `admin --aws` does.
type enrolment struct {
	*stack
	admin *admin.Admin
	ctx   context.Context
}

// openEnrolment calls before ahead of each request to AWS.
func openEnrolment(t *testing.T, jobsQueue bool, before func(c inprocess.Call, isOperators bool)) enrolment {
	var sweeper atomic.Pointer[inprocess.Process]
	h := openWith(t, false, inprocess.Options{
		JobsQueue: jobsQueue,
		Env:       []string{"BLINDPOST_ADMISSION=ask", "BLINDPOST_CONNECTIONS_PER_IP=0"},
		OnStart: func(p *inprocess.Process, _ *wiring.Backend) {
			if p.Function == wiring.Sweeper {
				sweeper.CompareAndSwap(nil, p)
			}
		},
		OnCall: func(ctx context.Context, c inprocess.Call, do func() error) error {
			before(c, ctx.Value(byOperator{}) != nil)
			return do()
		},
	})
	h.SetDispatch(apigwtest.Dispatch{Ordered: true})
	h.sweepAfter(0)
	core, err := sweeper.Load().App.Relay(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	// Without Groups, a command that scans the table panics.
	return enrolment{h, admin.New(admin.Options{Core: core}), context.WithValue(t.Context(), byOperator{}, true)}
}

func (e enrolment) run(command func(context.Context, admin.Request) (admin.Done, error), key *rawpeer.Identity) {
	e.t.Helper()
	if _, err := command(e.ctx, admin.Request{ID: skald.Group(key.Namespace()), Label: "basic"}); err != nil {
		e.t.Errorf("the operator's command failed: %v", err)
	}
}

func (e enrolment) wantRefused(key *rawpeer.Identity, reason string) {
	e.t.Helper()
	if f := e.dialAndAnswer(key, key.AsAgent()).read(); !strings.Contains(f.GetAuthError().GetMessage(), reason) {
		e.t.Errorf("Auth was answered with %v, want a refusal with %q", f, reason)
	}
}

func (e enrolment) wantSuspended(key *rawpeer.Identity) {
	e.t.Helper()
	e.wantRefused(key, "suspended")
	if g, err := e.admin.Show(e.ctx, admin.Request{ID: skald.Group(key.Namespace())}); err != nil || !g.Suspended {
		e.t.Errorf("Show = %+v, %v, want it suspended", g, err)
	}
}

// A whole suspension runs before each request to the table of a first connection in turn, and a whole connection before
// each of a suspension.
func TestASuspensionThatRacesTheFirstConnectionHolds(t *testing.T) {
	for _, connectsFirst := range []bool{true, false} {
		var countdown atomic.Int64
		var second atomic.Pointer[func()]
		e := openEnrolment(t, false, func(c inprocess.Call, isOperators bool) {
			isOfFirst := isOperators != connectsFirst && c.Process.Function != wiring.Connect
			if isOfFirst && c.Service == inprocess.ServiceTable && countdown.Add(-1) == 0 {
				(*second.Load())()
			}
		})
		for step, raced := int64(1), true; raced; step++ {
			key := newIdentity("agent")
			e.run(e.admin.Admit, key)
			suspend := func() { e.run(e.admin.Suspend, key) }
			connect := func() {
				// The relay may answer or close. Either ends the authentication.
				_, _, _ = e.dialAndAnswer(key, key.AsAgent()).ws.Read(t.Context())
			}
			first, then := suspend, connect
			if connectsFirst {
				first, then = connect, suspend
			}
			once := sync.OnceFunc(then)
			second.Store(&once)
			countdown.Store(step)
			first()
			raced = countdown.Swap(0) <= 0
			once()
			e.wantSuspended(key)
			e.run(e.admin.Resume, key)
			e.agent(key)
		}
	}
}

// Besides two requests that read the stack, these are the permissions of a provisioning service in the manual.
func TestEnrollingAndCuttingOffNeedExactlyTheDocumentedPermissions(t *testing.T) {
	for jobsQueue, queue := range map[bool]stackspec.Resource{false: stackspec.IngressQueue, true: stackspec.JobsQueue} {
		var mu sync.Mutex
		var used []string
		e := openEnrolment(t, jobsQueue, func(c inprocess.Call, isOperators bool) {
			mu.Lock()
			defer mu.Unlock()
			for _, need := range c.Needs() {
				if isOperators {
					used = append(used, need.String())
				}
			}
		})
		key := newIdentity("agent")
		e.wantRefused(key, "admit") // so that Admit has a pending request to remove
		e.run(e.admin.Admit, key)
		e.run(e.admin.Suspend, key)
		e.wantSuspended(key)
		e.run(e.admin.Resume, key)

		auth := key.AsAgent()
		auth.Acks = true
		auth.CloseNotice = true
		agent := e.dialAndAuthenticate(key, auth)
		phoneKey := newIdentity("phone")
		e.pair(agent, phoneKey)
		phone := e.askingClient(phoneKey, phoneKey.AsClient(key.Namespace()))
		agent.WantOnline(phoneKey)
		agent.message(phoneKey, "not acknowledged", false)
		phone.wantMessage(key, "not acknowledged")
		e.run(e.admin.Suspend, key)
		e.wantSuspended(key)
		notice := admin.Request{ID: skald.Group(key.Namespace()), Notice: push.Notice{ID: "1", Text: "Pay"}}
		if done, err := e.admin.Notify(e.ctx, notice); err != nil || done.Count != 1 {
			t.Errorf("Notify = %+v, %v, want one phone", done, err)
		}
		e.run(e.admin.Resume, key)
		e.agent(key)

		want := []string{
			"dynamodb:GetItem on the table", "dynamodb:PutItem on the table", "dynamodb:Query on the table", "dynamodb:UpdateItem on the table",
			"execute-api:ManageConnections on DELETE/@connections/*", "execute-api:ManageConnections on POST/@connections/*",
			"sqs:SendMessage on " + string(queue),
		}
		mu.Lock()
		got := slices.Compact(slices.Sorted(slices.Values(used)))
		mu.Unlock()
		if !slices.Equal(got, want) {
			t.Errorf("with jobs-queue=%t the commands used\n%q\nwant\n%q", jobsQueue, got, want)
		}
	}
}
