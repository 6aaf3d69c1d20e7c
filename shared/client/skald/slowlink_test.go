package skald

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// While a caller waits, a link counts as dead after 7 s. But at 16 kbit/s the first record of TLS with a large message
// takes 9 s, and would do so on every new connection.
func TestAWaitingCallerAllowsForTheFirstRecordOfTheMailbox(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPipeRelay(t)
		const late = urgentPongTimeout + 900*time.Millisecond // after 5 s the relay's library would give up the pong
		r.misbehave(hooks{pinged: func() { time.Sleep(late) }})
		a := r.agent(t, nil)
		a.setUrgent(true)
		next[Connected](t, a.recorder)
		began := time.Now()
		e := next[Disconnected](t, a.recorder)
		// The first pong comes in time, and the second does not.
		if took, want := time.Since(began), 2*urgentKeepAlive+late+urgentPongTimeout; took != want || !errors.Is(e.Err, ErrSilent) {
			t.Errorf("the connection has ended after %v with %v, want %v and ErrSilent", took, e.Err, want)
		}
		a.stop()
		time.Sleep(late) // lets the relay's sleeping goroutine end
	})
}
