package sqs_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/test/contract/queuetest"
	"blindpost/internal/test/emulator/sqstest"
	"blindpost/internal/test/util/transcript"
	"blindpost/shared/queue"
	"blindpost/shared/queue/sqs"
)

// The FIFO queue keeps the whole contract without a standard queue.
func TestContractWithOneQueue(t *testing.T) {
	queuetest.RunInBubble(t, func(t *testing.T, s queuetest.Settings) queue.Queue {
		return open(t, settings{handler: s.Handler, maxAttempts: s.MaxAttempts, onlyFIFO: true})
	})
}

// With only a FIFO queue, a delayed job is hidden by its visibility timeout. It must never run early, and at
// most c.late after it is due. Waiting must neither use up attempts nor be logged as a failure.
func TestWaitingWithOneQueue(t *testing.T) {
	const visibility = 30 * time.Second // of sqstest
	for name, c := range map[string]struct {
		setBack, hidingFails bool
		throttled            int64
		late                 time.Duration
	}{
		"all is well":            {late: time.Second},
		"the clock is set back":  {setBack: true, late: time.Second},
		"hiding fails":           {hidingFails: true, late: visibility},
		"throttled":              {throttled: 2, late: 2 * visibility},
		"throttled and set back": {throttled: 1, setBack: true, late: visibility},
	} {
		for _, wait := range []time.Duration{300 * time.Millisecond, 2 * time.Minute, 5*time.Hour + time.Millisecond} {
			for _, group := range []string{"", "g"} {
				t.Run(fmt.Sprint(name, ",", wait, ",", group), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						var skew atomic.Int64
						var log transcript.Log
						ran := make(chan queue.Job, 1)
						s := open(t, settings{
							onlyFIFO: true, maxAttempts: 3, throttled: c.throttled, log: slog.New(slog.NewTextHandler(&log, nil)),
							handler: func(_ context.Context, j queue.Job) error { ran <- j; return nil },
							now:     func() time.Time { return time.Now().Add(time.Duration(skew.Load())) },
						})
						s.server.Fail(func(action string) error {
							if c.hidingFails && action == "ChangeMessageVisibilityBatch" {
								return errors.New("failed on purpose")
							}
							return nil
						})
						at := time.Now().Add(wait)
						if err := s.Send(t.Context(), queue.Job{Kind: "later", Group: group, Body: []byte("b"), At: at}); err != nil {
							t.Fatal(err)
						}
						if c.setBack {
							time.AfterFunc(wait/2, func() { skew.Store(-int64(48 * time.Hour)) })
						}
						select {
						case j := <-ran:
							if time.Now().Before(at) || j.Group != group || string(j.Body) != "b" || (c.throttled == 0 && j.Attempt != 1) {
								t.Errorf("%v after its time ran %+v; want the job unchanged, and not early", time.Since(at), j)
							}
						case <-time.After(wait + c.late):
							t.Fatal("the job did not run within the allowed time after it was due")
						}
						synctest.Wait()
						if n := s.server.Len(s.fifo) + len(s.server.Dead(s.fifo)); n != 0 || (!c.hidingFails && log.String() != "") {
							t.Errorf("%d messages are left; logged: %s; want no message and no log line", n, log.String())
						}
					})
				})
			}
		}
	}
}

// A stack gets a standard queue while jobs wait in the other. They move there: only the
// function behind it may push now.
func TestJobsMoveToANewStandardQueue(t *testing.T) {
	server := sqstest.NewServer(1)
	o := sqs.Options{Standard: server.Create(sqstest.Queue{Name: "jobs"}), FIFO: server.Create(sqstest.Queue{Name: "ingress.fifo"})}
	run := sqs.New(server.Client, o).Run(func(context.Context, queue.Job) error { return errors.New("it ran") })
	if err := run(t.Context(), sqs.Message{Body: `{"kind":"push"}`, Group: "job:1", Attempt: 1}); err != nil || server.Len(o.Standard) != 1 {
		t.Errorf("%d jobs have moved: %v; want 1", server.Len(o.Standard), err)
	}
}
