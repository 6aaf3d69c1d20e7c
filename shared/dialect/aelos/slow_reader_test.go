package aelos

import (
	"errors"
	"testing"

	"blindpost/shared/gateway"
)

// API Gateway refuses posts to a viewer that does not read. A frame of the boat that fails for that
// would come again and again, and keep the snapshots of all other viewers waiting.
func TestSlowViewerDoesNotFailAFrameOfItsBoat(t *testing.T) {
	story(t, func(w *world) {
		boat, shakes, commands := w.boat(2), w.viewer(2), w.viewer(2)
		for _, v := range []*line{shakes, commands} {
			v.mu.Lock()
			v.broken = errors.New("the buffer of the connection is full")
			v.mu.Unlock()
		}
		boat.say(`{"t":"hs2","vs":%q,"e":"BBB","s":"CCC"}`, w.tagOf(shakes))
		shakes.wantClosed(gateway.CloseTryLater)
		boat.send(unhex(t, "03"+w.tagOf(commands)+"0000000000000001aabbccddee"))
		commands.wantClosed(gateway.CloseTryLater)
		boat.wantOpen()
	}, functions)
}
