//go:build aws

package localaws_test

import (
	"bytes"
	"encoding/base64"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/internal/test/emulator/localaws"
	"blindpost/shared/gateway/apigw"
)

// faultChance decides at random when to inject a fault, and counts the faults.
type faultChance struct {
	trials, hit atomic.Int64
	suspended   atomic.Bool
}

// sparedDelivery is the SQS receive count at which fault injection pauses, so that the message gets
// through. A failure raises the count of a whole batch, so bad luck could otherwise cause backoffs of
// minutes and close the sender's connection. TestPoison covers a frame that keeps failing.
const sparedDelivery = 4

// failCalls sets the faults of function calls, and suspends all faults while a message is spared.
func (d *faultChance) failCalls(f *front, fault func(name string) localaws.Fault) {
	f.Lambda.Fail(func(name string, _ []byte) localaws.Fault {
		d.suspended.Store(max(f.Queues.MostReceives(f.Ingress), f.Queues.MostReceives(f.Jobs)) >= sparedDelivery)
		return fault(name)
	})
}

// oneIn is true once in n times on average, and at the nth time if it has never been.
func (d *faultChance) oneIn(n int) bool {
	overdue := d.trials.Add(1) >= int64(n) && d.hit.Load() == 0
	if d.suspended.Load() || (!overdue && rand.IntN(n) != 0) {
		return false
	}
	d.hit.Add(1)
	return true
}

// Under each fault that AWS can have, accepted messages still arrive in order, and none becomes a
// dead letter.
func TestFaults(t *testing.T) {
	t.Parallel()
	quick := localaws.Options{
		Env: highLimits, Repeat: 0.3, IngressVisibility: 4 * time.Second, JobsVisibility: 4 * time.Second, IngressAttempts: 20, JobsAttempts: 20,
	}
	for name, disturb := range map[string]func(*front, *faultChance){
		"a throttled table": func(f *front, d *faultChance) {
			f.FailTable(func(string, []byte) localaws.TableFault {
				if d.oneIn(5) {
					return localaws.TableThrottled
				}
				return localaws.TableSound
			})
		},
		"a table whose answers get lost": func(f *front, d *faultChance) {
			f.FailTable(func(string, []byte) localaws.TableFault {
				if d.oneIn(10) {
					return localaws.TableSilent
				}
				return localaws.TableSound
			})
		},
		"functions killed in the middle": func(f *front, d *faultChance) {
			d.failCalls(f, func(name string) localaws.Fault {
				if (name == "Message" || name == "Sweeper") && d.oneIn(4) {
					return localaws.Fault{Kill: time.Duration(rand.IntN(40)) * time.Millisecond}
				}
				return localaws.Sound
			})
		},
		"functions that are throttled": func(f *front, d *faultChance) {
			d.failCalls(f, func(string) localaws.Fault { return localaws.Fault{Throttle: d.oneIn(4), Kill: -1} })
		},
		"queues that do not answer": func(f *front, d *faultChance) {
			f.FailQueues(func(string) bool { return d.oneIn(4) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			stack := quick
			stack.JobsQueue = name != "functions killed in the middle" && name != "functions that are throttled" // both kinds of stack
			f := open(t, plan{ingress: true, stack: stack})
			h, agent := f.household()
			const letters = 60
			d := &faultChance{}
			d.failCalls(f, func(string) localaws.Fault { return localaws.Sound })
			disturb(f, d)
			phone := h.dialPhoneRetrying()
			for n := range letters / 2 {
				agent.send(h.letter(n))
			}
			phone = h.readReconnecting(phone, 0, letters/2-1)
			phone.Close()
			for n := letters / 2; n < letters; n++ {
				agent.send(h.letter(n))
			}
			h.readReconnecting(h.dialPhoneRetrying(), letters/2, letters-1)
			f.clearFaults()
			if d.hit.Load() == 0 {
				t.Errorf("no fault was injected in %d trials", d.trials.Load())
			}
			t.Logf("%d of %d went wrong", d.hit.Load(), d.trials.Load())
			wantNothingDead(t, f)
		})
	}
}

// readReconnecting reads the messages numbered first to last, and reconnects if the connection is
// closed. A message may repeat if a function died after posting it, but none may overtake an
// earlier one.
func (h *household) readReconnecting(m *member, first, last int) *member {
	h.t.Helper()
	high := first - 1 // the highest number received on any connection
	for end := time.Now().Add(waitTimeout); high < last; {
		f, err := m.receive()
		if err != nil {
			if time.Now().After(end) {
				h.t.Fatalf("letters after %d do not come: %v", high, err)
			}
			m = h.dialPhoneRetrying()
			continue
		}
		n, ok := number(f)
		if !ok || n < first {
			continue // not one of these messages
		}
		if n > high+1 {
			h.t.Fatalf("got letter %d, up to %d have come before", n, high)
		}
		high = max(high, n)
	}
	return m
}

// clearFaults ends all faults.
func (f *front) clearFaults() {
	f.FailTable(nil)
	f.FailQueues(nil)
	f.Lambda.Fail(nil)
}

// dialPhoneRetrying dials until the phone is admitted, because the faults can also fail a connect.
func (h *household) dialPhoneRetrying() *member {
	h.t.Helper()
	for end := time.Now().Add(waitTimeout); ; time.Sleep(200 * time.Millisecond) {
		m, err := h.f.dial(h.phoneAuth())
		if err == nil {
			return m
		}
		if time.Now().After(end) {
			h.t.Fatalf("the phone is not let in: %v", err)
		}
	}
}

// A frame that always fails is dropped after IngressAttempts tries. The relay closes its sender's
// connection, and other agents are unaffected.
func TestPoison(t *testing.T) {
	t.Parallel() // it mostly waits
	f := open(t, plan{ingress: true, stack: localaws.Options{
		Env: highLimits, IngressVisibility: 40 * time.Second, JobsVisibility: 40 * time.Second, IngressAttempts: 2,
	}})
	h, agent := f.household()
	other, otherAgent := f.household()
	phone := h.dialPhone()
	otherPhone := other.dialPhone()
	agent.send(h.letter(0))
	phone.wantLetters(0, 0, false)

	poison := h.letter(1)
	poison.GetMessage().Nonce = []byte("poison 12345")
	var tries atomic.Int64
	f.FailTable(func(_ string, request []byte) localaws.TableFault {
		if containsFrame(request, poison.GetMessage().GetNonce()) {
			tries.Add(1)
			return localaws.TableThrottled
		}
		return localaws.TableSound
	})
	agent.send(poison)
	for n := range 20 {
		otherAgent.send(other.letter(n))
	}
	otherPhone.wantLetters(0, 19, false)
	agent.wantClosed()
	if tries.Load() == 0 {
		t.Fatal("no table request contained the failing frame, want at least one")
	}
	if _, _, err := f.Log.Await(apigw.GaveUpMessage, 0, nil, waitTimeout); err != nil {
		t.Fatalf("no function has logged the frame that was given up: %v", err)
	}
	again := h.dialAgent()
	again.send(h.letter(2))
	phone.wantLetters(2, 2, false)
	if dead := f.Queues.Dead(f.Ingress); len(dead) != 0 {
		t.Errorf("the queue has %d dead letters, want none", len(dead))
	}
}

// containsFrame reports whether any base64 string in a DynamoDB request contains want once decoded.
func containsFrame(request, want []byte) bool {
	for field := range bytes.SplitSeq(request, []byte{'"'}) {
		if raw, err := base64.StdEncoding.AppendDecode(nil, field); err == nil && bytes.Contains(raw, want) {
			return true
		}
	}
	return false
}
