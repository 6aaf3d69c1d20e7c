package wiring_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	awssns "github.com/aws/aws-sdk-go-v2/service/sns"

	"blindpost/internal/app/inbox"
	"blindpost/internal/test/emulator/inprocess"
	"blindpost/shared/client/skald"
)

// pushFaults disturbs pushes, and counts those that SNS has accepted.
type pushFaults struct {
	// throttles is how many push jobs Lambda refuses.
	throttles int64
	snsHangs  bool
	// plainPhone leaves the phone without acknowledged delivery, like a published app.
	plainPhone bool
	// failsAfterPush is a service whose calls fail for the rest of an invocation that has pushed.
	failsAfterPush inprocess.Service

	jobs, accepted atomic.Int64
	havePushed     sync.Map // by process
}

func (f *pushFaults) onInvoke(i *inprocess.Invocation) ([]byte, error) {
	for _, m := range i.Batch {
		if strings.Contains(m.Body, `"push"`) && f.jobs.Add(1) <= f.throttles {
			return nil, errors.New("throttled")
		}
	}
	defer f.havePushed.Delete(i.Process())
	return i.Run()
}

func (f *pushFaults) onCall(ctx context.Context, c inprocess.Call, do func() error) error {
	_, hasPushed := f.havePushed.Load(c.Process)
	reads := c.Service == inprocess.ServiceTable && c.Writes() == nil
	if hasPushed && c.Service == f.failsAfterPush && !reads {
		return errors.New("failed on purpose")
	}
	if _, publishes := c.Input.(*awssns.PublishInput); !publishes {
		return do()
	}
	if f.snsHangs {
		<-ctx.Done()
		return ctx.Err()
	}
	f.accepted.Add(1)
	f.havePushed.Store(c.Process, true)
	return do()
}

// pushScenario is an inbox with one sleeping phone, which acknowledges to the relay but sends no receipts.
type pushScenario struct {
	t     *testing.T
	inbox *skald.Inbox
	phone *skald.Client
}

func newPushScenario(t *testing.T, faults *pushFaults) pushScenario {
	h := openInBubble(t, inprocess.Options{JobsQueue: true, OnInvoke: faults.onInvoke, OnCall: faults.onCall})
	ctx := t.Context()
	config := func() skald.Config {
		return skald.Config{Store: &skald.MemoryStore{}, Dial: skald.DialOptions{HTTPClient: h.Client()}}
	}
	in, err := skald.NewInbox(skald.InboxConfig{URL: h.URL(), Config: config()})
	must(t, err)
	go in.Run(ctx)
	must(t, in.Connect(ctx))
	phoneConfig := config()
	phoneConfig.DisableAcks = faults.plainPhone
	phone, err := skald.NewClient(skald.ClientConfig{DeviceToken: "token", Platform: skald.PlatformAndroid, Config: phoneConfig})
	must(t, err)
	code, err := in.Agent().StartPairing(ctx, time.Minute)
	must(t, err)
	must(t, phone.Pair(ctx, code.QR))
	time.Sleep(time.Second)
	must(t, in.Agent().ApproveUncompared(ctx, phone.Identity().PublicKey()))
	time.Sleep(time.Minute)
	return pushScenario{t, in, phone}
}

func (s pushScenario) notify(text string, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(s.t.Context(), timeout)
	defer cancel()
	return inbox.Of(s.inbox).Notify(ctx, inbox.Notification{Body: text}, inbox.Options{RequirePush: true})
}

func TestRequirePushSucceedsOnlyAfterThePush(t *testing.T) {
	for _, tt := range []struct {
		name    string
		faults  *pushFaults
		text    string
		timeout time.Duration
		want    error
	}{
		{"no fault", &pushFaults{}, "hello", time.Second, nil},
		{"a wake for a long text", &pushFaults{}, strings.Repeat("long ", 2000), time.Second, nil},
		{"the job is throttled", &pushFaults{throttles: 1}, "hello", time.Minute, inbox.ErrCannotRing},
		{"the job runs again in time", &pushFaults{throttles: 1}, "hello", 10 * time.Minute, nil},
		{"SNS does not answer", &pushFaults{snsHangs: true}, "hello", time.Minute, inbox.ErrCannotRing},
		{"the report is lost", &pushFaults{failsAfterPush: inprocess.ServiceConnections}, "hello", time.Minute, nil},
		{"the push cannot be recorded", &pushFaults{failsAfterPush: inprocess.ServiceTable}, "hello", time.Minute, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				err := newPushScenario(t, tt.faults).notify(tt.text, tt.timeout)
				pushes := tt.faults.accepted.Load()
				if !errors.Is(err, tt.want) || (err == nil) != (pushes == 1) {
					t.Errorf("Notify = %v after %d pushes, want %v, and one push for a success", err, pushes, tt.want)
				}
			})
		})
	}
}

func TestRequirePushIgnoresThePushesOfOtherMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newPushScenario(t, &pushFaults{throttles: 1})
		var others sync.WaitGroup
		for range 5 {
			others.Go(func() {
				time.Sleep(time.Second)
				if err := s.notify("pushed", time.Minute); err != nil {
					t.Errorf("Notify after a throttled one = %v, want nil", err)
				}
			})
		}
		if err := s.notify("throttled", time.Minute); !errors.Is(err, inbox.ErrCannotRing) {
			t.Errorf("Notify with a throttled push = %v, want ErrCannotRing", err)
		}
		others.Wait()
	})
}

func TestRequirePushAcceptsAPhoneThatAcknowledgesAndLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		faults := &pushFaults{}
		s := newPushScenario(t, faults)
		visit, leave := context.WithCancel(t.Context())
		go s.phone.Run(visit)
		time.Sleep(10 * time.Second)
		time.AfterFunc(time.Second, leave)
		err := s.notify("hello", 10*time.Second)
		if pushes := faults.accepted.Load(); err != nil || pushes != 0 {
			t.Errorf("Notify = %v after %d pushes, want nil without a push", err, pushes)
		}
	})
}

// Nothing shows in time whether a published app that seems connected has got a message, so it gets a push.
func TestRequirePushRingsAConnectedPhoneThatCannotAcknowledge(t *testing.T) {
	for _, text := range []string{"hello", strings.Repeat("long ", 2000)} {
		synctest.Test(t, func(t *testing.T) {
			faults := &pushFaults{plainPhone: true}
			s := newPushScenario(t, faults)
			go s.phone.Run(t.Context())
			time.Sleep(10 * time.Second)
			err := s.notify(text, 14*time.Second)
			if pushes := faults.accepted.Load(); err != nil || pushes != 1 {
				t.Errorf("Notify of %d bytes = %v after %d pushes, want nil after one", len(text), err, pushes)
			}
		})
	}
}
