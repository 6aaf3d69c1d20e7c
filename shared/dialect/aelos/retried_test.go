package aelos

import (
	"errors"
	"testing"

	"blindpost/internal/wire/frameretry"
)

func TestFrontRepeatsNoHandshakeOrCommand(t *testing.T) {
	runScenario(t, func(w *world) {
		boat := w.boat(2)
		v := w.controller()
		boat.got()
		v.got()
		retry := func(from *peerLink, data []byte, want error) {
			e := from.event(data, data[0] == '{')
			e.Redelivered = true
			e.Retried = true
			if _, err := from.n.core.Frame(w.t.Context(), e); !errors.Is(err, want) {
				w.t.Errorf("Frame(%q) = %v, want %v", data, err, want)
			}
		}
		retry(v, []byte(`{"t":"hs1","e":"AA"}`), frameretry.ErrUnsafe)
		retry(boat, []byte(`{"t":"hs2","vs":"`+w.tagOf(v)+`","e":"AA","s":"AA"}`), frameretry.ErrUnsafe)
		retry(v, unhex(t, "020000000000000001"), frameretry.ErrUnsafe)
		retry(boat, unhex(t, "01"+w.tagOf(v)+"0000000000000001"), nil)
		retry(boat, unhex(t, "03"+w.tagOf(v)+"0000000000000002"), nil)
		retry(boat, []byte(`{"t":"ping"}`), nil)
		boat.want(`{"t":"pong"}`)
		v.want("010000000000000001", "030000000000000002")
	}, functions)
}
