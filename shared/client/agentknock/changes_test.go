package agentknock

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

var invalidState = Frame{Type: Error, Code: "INVALID_CLIENT_STATE", Text: "no"}

// overlap is a desk whose changes of aClient the relay has read, and not answered.
type overlap struct {
	*manualRelay
	desk    *Desk
	set     func(context.Context, string) <-chan error
	results []<-chan error
}

func withOverlap(t *testing.T, states []string, test func(*overlap)) {
	withDesk(t, func(_ *testing.T, r *manualRelay, d *Desk, set func(context.Context, string) <-chan error) {
		o := &overlap{manualRelay: r, desk: d, set: set}
		for _, state := range states {
			o.call(state)
			time.Sleep(turnTimeout)
			r.expect(changeTo(state))
		}
		test(o)
	})
}

func (o *overlap) call(state string) { o.results = append(o.results, o.set(o.t.Context(), state)) }

func (o *overlap) confirm(states ...string) {
	for _, state := range states {
		o.send(confirmationOf(state))
	}
}

func (o *overlap) reconnect() {
	synctest.Wait()
	o.desk.Drop()
	o.accept()
}

// want expects that nothing more is written, and that each call "waits", is "ok" or "fails". It consumes the results.
func (o *overlap) want(want string) {
	o.t.Helper()
	o.expect()
	var got []string
	for _, result := range o.results {
		outcome := "waits"
		select {
		case err := <-result:
			outcome = "ok"
			if err != nil {
				outcome = "fails"
			}
		default:
		}
		got = append(got, outcome)
	}
	if fmt.Sprint(got) != "["+want+"]" {
		o.t.Errorf("SetClientState = %s, want [%s]", got, want)
	}
}

func TestDeskReturnsTheAnswerToTheRepetition(t *testing.T) {
	withOverlap(t, []string{"active", "suspended"}, func(o *overlap) {
		o.send(invalidState)
		o.expect()
		o.confirm("active")
		o.expect(changeTo("suspended"))
		o.confirm("suspended")
		o.want("ok ok")
	})
}

func TestDeskRepeatsAChangeWhoseCallWasGivenUp(t *testing.T) {
	withOverlap(t, []string{"active"}, func(o *overlap) {
		cancelled, cancel := context.WithCancel(o.t.Context())
		cancel()
		o.set(cancelled, "suspended")
		o.expect(changeTo("suspended"))
		o.confirm("active", "suspended")
		o.expect(changeTo("suspended"))
	})
}

func TestDeskNeitherAwaitsNorResendsAnObsoleteChange(t *testing.T) {
	withOverlap(t, []string{"active", "suspended"}, func(o *overlap) {
		o.confirm("suspended")
		o.expect()
		time.Sleep(turnTimeout - time.Second)
		o.expect(changeTo("suspended"))
		o.confirm("suspended")
		o.reconnect()
		o.want("ok ok")
	})
}

func TestDeskRepeatsNoRevocationAndNoSupersededChange(t *testing.T) {
	withOverlap(t, []string{"active", "suspended", "revoked"}, func(o *overlap) {
		o.confirm("revoked", "active", "suspended")
		o.want("ok ok ok")
	})
	withOverlap(t, []string{"active", "suspended"}, func(o *overlap) {
		o.confirm("suspended")
		o.expect()
		o.call("revoked")
		o.want("waits ok waits")
		o.confirm("active")
		o.expect(changeTo("revoked"))
	})
}

func TestDeskTellsEqualChangesApartByOrder(t *testing.T) {
	withOverlap(t, []string{"suspended", "active", "suspended"}, func(o *overlap) {
		o.send(invalidState)
		o.confirm("active", "suspended")
		o.expect(changeTo("suspended"))
		o.want("fails ok waits")
	})
}

func TestDeskReportsARefusalAheadOfARetryableOne(t *testing.T) {
	withOverlap(t, []string{"suspended", "active"}, func(o *overlap) {
		o.send(invalidState)
		o.send(Frame{Type: Error, Code: "CAPACITY_EXCEEDED", Text: "no", Retryable: true})
		o.accept()
		o.expect(changeTo("active"))
		o.want("fails waits")
	})
}

// The relay confirms a revocation that is made again, so a refusal means that the client is unknown.
func TestDeskReportsTheRefusalOfAResentRevocation(t *testing.T) {
	withOverlap(t, []string{"revoked"}, func(o *overlap) {
		o.reconnect()
		o.expect(changeTo("revoked"))
		o.send(invalidState)
		o.want("fails")
	})
}

// API Gateway has swapped the changes. The final refusal is that of the suspension, and the revocation met the rate limit.
func TestDeskResendsARevocationThatIsOnlyPresumedRefused(t *testing.T) {
	withOverlap(t, []string{"revoked", "suspended"}, func(o *overlap) {
		o.send(invalidState)
		o.send(Frame{Type: Error, Code: "RATE_LIMITED", Text: "no", Retryable: true})
		o.accept()
		o.expect(changeTo("revoked"), changeTo("suspended"))
		o.want("waits waits")
		o.confirm("revoked")
		o.want("ok waits")
	})
}

func TestDeskDoesNotResendARefusedSuspensionThatIsSuperseded(t *testing.T) {
	withOverlap(t, []string{"suspended", "active"}, func(o *overlap) {
		o.send(invalidState)
		o.reconnect()
		o.expect(changeTo("active"))
		o.want("fails waits")
	})
}

func TestDeskReportsTheRefusalOfAnObsoleteSuspension(t *testing.T) {
	withOverlap(t, []string{"suspended", "suspended", "active"}, func(o *overlap) {
		o.send(invalidState) // the second refusal is lost
		o.confirm("active")
		o.expect()
		time.Sleep(turnTimeout - time.Second)
		o.expect(changeTo("active"))
		o.confirm("active")
		o.reconnect()
		o.want("fails ok ok")
	})
}
