package aelos

import (
	"errors"
	"testing"
	"time"

	"blindpost/shared/gateway"
)

func (l *line) stopsReading() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.broken = errors.New("the buffer of the connection is full")
}

// API Gateway refuses posts to a viewer that does not read. A frame of the boat that fails for that
// would come again and again, and keep the snapshots of all other viewers waiting.
func TestSlowViewerDoesNotFailAFrameOfItsBoat(t *testing.T) {
	story(t, func(w *world) {
		boat, shakes, commands := w.boat(2), w.viewer(2), w.viewer(2)
		shakes.stopsReading()
		commands.stopsReading()
		boat.say(`{"t":"hs2","vs":%q,"e":"BBB","s":"CCC"}`, w.tagOf(shakes))
		shakes.wantClosed(gateway.CloseTryLater)
		boat.send(unhex(t, "03"+w.tagOf(commands)+"0000000000000001aabbccddee"))
		commands.wantClosed(gateway.CloseTryLater)
		boat.wantOpen()
	}, functions)
}

// Each viewer that comes or goes would leave a job that tries the boat for ever.
func TestSlowBoatIsClosed(t *testing.T) {
	story(t, func(w *world) {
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
	story(t, func(w *world) {
		boat, v := w.boat(2), w.viewer(2)
		v.mu.Lock()
		v.broken = gateway.ErrTooLarge
		v.mu.Unlock()
		boat.say(`{"t":"hs2","vs":%q,"e":"BBB","s":"CCC"}`, w.tagOf(v))
		w.wantDropped(dropTooLarge, 1)
		v.wantOpen()
	}, functions)
}
