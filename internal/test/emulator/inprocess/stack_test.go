package inprocess

import (
	"context"
	"errors"
	"net/url"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/aws/stackspec"
	"blindpost/internal/test/emulator/apigwtest"
	"blindpost/shared/lambda/wiring"
	"blindpost/shared/table/mem"
)

func start(t *testing.T, o Options) *Stack {
	t.Helper()
	o.NoSchedule = true
	s, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	api := apigwtest.New("localhost", s.Routes())
	t.Cleanup(api.Close)
	if err := s.Start(api.Callback(), api.Connections()); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestDeadProcessHasNoEffect(t *testing.T) {
	for name, end := range map[string]func(*Process){
		"killed":    (*Process).Kill,
		"timed out": func(*Process) { time.Sleep(stackspec.Timeout("sweeper") + time.Second) },
	} {
		synctest.Test(t, func(t *testing.T) {
			items := mem.New(time.Now)
			var ended atomic.Bool
			s := start(t, Options{Table: items, IdleLife: time.Hour, OnCall: func(_ context.Context, c Call, do func() error) error {
				if !ended.Swap(true) {
					end(c.Process)
				}
				return do()
			}})
			if err := s.Sweep(); !errors.Is(err, ErrKilled) || items.Len() != 0 {
				t.Errorf("%s: Sweep() = %v with %d items written, want ErrKilled and none", name, err, items.Len())
			}
			if err := s.Sweep(); err != nil || items.Len() == 0 {
				t.Errorf("%s: the next Sweep() = %v with %d items written, want a heartbeat from a new process", name, err, items.Len())
			}
		})
	}
}

func TestConsecutiveInvocationsShareNoProcess(t *testing.T) {
	var last *Process
	s := start(t, Options{OnInvoke: func(i *Invocation) ([]byte, error) {
		if i.Process() == last {
			t.Error("Process() returned that of the previous invocation, want another")
		}
		last = i.Process()
		return i.Run()
	}})
	for range 5 {
		if err := s.Sweep(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestFrameIsDeliveredAsOftenAsDeployed(t *testing.T) {
	for _, jobsQueue := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var deliveries atomic.Int64
			s := start(t, Options{JobsQueue: jobsQueue, OnInvoke: func(*Invocation) ([]byte, error) {
				deliveries.Add(1)
				return nil, errors.New("throttled")
			}})
			form := url.Values{"MessageGroupId": {"g"}, "MessageDeduplicationId": {"1"}, "MessageBody": {"{}"}}
			if err := s.Routes().Integration(t.Context(), form); err != nil {
				t.Fatal(err)
			}
			want := stackspec.IngressReceives(jobsQueue)
			time.Sleep(time.Duration(want+1) * stackspec.Visibility(string(wiring.Message)))
			if dead := len(s.Queues.Dead(s.Ingress)); int(deliveries.Load()) != want || dead != 1 {
				t.Errorf("JobsQueue %v: %d deliveries and %d dead letters, want %d and 1", jobsQueue, deliveries.Load(), dead, want)
			}
		})
	}
}
