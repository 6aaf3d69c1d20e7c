package aelos

import (
	"errors"
	"testing"
)

func TestGatewayErrorIsNoFaultOfTheRelay(t *testing.T) {
	m := newMiddle(t, 1)
	for _, end := range []receiver{m.boat, m.viewers[0]} {
		report := Message{Text: true, Data: []byte(`{"message":"Too Many Requests","connectionId":"a=","requestId":"b="}`)}
		if _, _, err := end.Receive(report); !errors.Is(err, ErrGateway) {
			t.Errorf("%T: %v", end, err)
		}
		if _, _, err := end.Receive(Message{Text: true, Data: []byte(`{"message":"no type"}`)}); err == nil || errors.Is(err, ErrGateway) {
			t.Errorf("%T: %v", end, err)
		}
	}
}

// The boat keeps the session of the hs1 that it gets last. However two handshakes cross, both ends
// have the same session afterwards.
func TestHandshakesThatCross(t *testing.T) {
	for _, swapped := range []bool{false, true} {
		m := newMiddle(t, 1)
		v, tag := m.viewers[0], m.tags[0]
		toBoat := []Hs1{m.begin(0), m.begin(0)}
		if swapped {
			toBoat[0], toBoat[1] = toBoat[1], toBoat[0]
		}
		for i := 0; i < len(toBoat) && i < 10; i++ {
			_, hs2 := wantReply[Secured](m, m.boat, control(Hs1{tag.String(), toBoat[i].E}))
			replies, _, err := v.Receive(hs2)
			if err != nil {
				t.Fatal(err)
			}
			for _, r := range replies {
				c, err := ParseControl(r.Data)
				if err != nil {
					t.Fatal(err)
				}
				toBoat = append(toBoat, c.(Hs1))
			}
		}
		sealed, counter, _ := m.boat.sessions[tag].Seal(nil, Snapshot, []byte("depth"))
		if _, err := v.session.Open(nil, Snapshot, counter, sealed); err != nil || len(toBoat) > 3 || !swapped && len(toBoat) > 2 {
			t.Errorf("swapped: %t, after %d handshakes: %v", swapped, len(toBoat), err)
		}
	}
}
