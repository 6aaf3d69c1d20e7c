package aelos

import (
	"errors"
	"testing"
	"time"

	"blindpost/shared/gateway"
)

func (l *peerLink) stopsReading() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.broken = errors.New("the buffer of the connection is full")
}

// API Gateway refuses posts to a viewer that does not read. If that failed the boat's frame, the
// frame would be redelivered repeatedly and delay the snapshots for all other viewers.
func TestSlowViewerDoesNotFailAFrameOfItsBoat(t *testing.T) {
	runScenario(t, func(w *world) {
		boat := w.boat(2)
		shakes := w.viewer(2)
		commands := w.viewer(2)
		shakes.stopsReading()
		commands.stopsReading()
		boat.say(`{"t":"hs2","vs":%q,"e":"BBB","s":"CCC"}`, w.tagOf(shakes))
		shakes.wantClosed(gateway.CloseTryLater)
		boat.send(unhex(t, "03"+w.tagOf(commands)+"0000000000000001aabbccddee"))
		commands.wantClosed(gateway.CloseTryLater)
		boat.wantOpen()
	}, functions)
}

// A boat that does not read is closed. Otherwise each viewer that joins or leaves would add a job
// that retries for ever.
func TestSlowBoatIsClosed(t *testing.T) {
	runScenario(t, func(w *world) {
		boat := w.boat(2)
		boat.stopsReading()
		v := w.viewer(2)
		time.Sleep(time.Minute)
		boat.wantClosed(gateway.CloseTryLater)
		v.want(welcome2, online, offline)
		v.wantOpen()
	}, functions)
}

func TestHandshakeThatIsTooLargeClosesNoViewer(t *testing.T) {
	runScenario(t, func(w *world) {
		boat := w.boat(2)
		v := w.viewer(2)
		v.mu.Lock()
		v.broken = gateway.ErrTooLarge
		v.mu.Unlock()
		boat.say(`{"t":"hs2","vs":%q,"e":"BBB","s":"CCC"}`, w.tagOf(v))
		w.wantDropped(dropTooLarge, 1)
		v.wantOpen()
	}, functions)
}
