package aelos

import (
	"errors"
	"testing"
)

func TestGatewayErrorIsNoFaultOfTheRelay(t *testing.T) {
	m := newHostileRelay(t, 1)
	for _, end := range []receiver{m.boat, m.viewers[0]} {
		report := Message{Text: true, Data: []byte(`{"message":"Too Many Requests","connectionId":"a=","requestId":"b="}`)}
		if _, _, err := end.Receive(report); !errors.Is(err, ErrGateway) {
			t.Errorf("%T.Receive = %v, want ErrGateway", end, err)
		}
		if _, _, err := end.Receive(Message{Text: true, Data: []byte(`{"message":"no type"}`)}); err == nil || errors.Is(err, ErrGateway) {
			t.Errorf("%T.Receive = %v, want an error other than ErrGateway", end, err)
		}
	}
}

// A handshake is the viewer's hs1 frame and the boat's hs2 answer. The boat keeps the session of the last hs1 that
// it receives. In whichever order two handshakes arrive, both ends must end up with the same session.
func TestHandshakesThatCross(t *testing.T) {
	for _, swapped := range []bool{false, true} {
		m := newHostileRelay(t, 1)
		v := m.viewers[0]
		tag := m.tags[0]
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
		if _, err := v.session.Open(nil, Snapshot, counter, sealed); err != nil || len(toBoat) > 3 || (!swapped && len(toBoat) > 2) {
			t.Errorf("swapped: %t, after %d handshakes: %v, want a shared session within 2 handshakes, or 3 if swapped", swapped, len(toBoat), err)
		}
	}
}

// API Gateway may reorder both the hs1 and their answers, and a queue may repeat an hs1. In each case the
// viewer loses one snapshot at most.
func TestHandshakesInEveryOrder(t *testing.T) {
	orders := [][]int{{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}}
	for _, repeated := range []bool{false, true} {
		// up is the order in which three hs1 reach the boat, and down the order in which its answers reach the
		// viewer.
		for _, up := range orders {
			for _, down := range orders {
				m := newHostileRelay(t, 1)
				first := m.begin(0)
				hs1 := []Hs1{first, first, first}
				if !repeated {
					hs1 = []Hs1{first, m.begin(0), m.begin(0)}
				}
				var hs2 []Message
				for _, i := range up {
					hs2 = append(hs2, m.answer(hs1[i]))
				}
				m.deliver(hs2[down[0]], hs2[down[1]], hs2[down[2]])
				m.deliver(m.publish("may be lost")...)
				_, e, err := m.viewers[0].Receive(m.publish("depth")[0])
				if _, ok := e.(Received); !ok {
					t.Errorf("repeated: %t, hs1 in the order %v, hs2 in %v: Receive of the second snapshot = %v, %v, want Received", repeated, up, down, e, err)
				}
			}
		}
	}
}

// answer returns the boat's answer to a handshake of the first viewer.
func (m *hostileRelay) answer(hs1 Hs1) Message {
	m.t.Helper()
	_, hs2 := wantReply[Secured](m, m.boat, control(Hs1{m.tags[0].String(), hs1.E}))
	return hs2
}

// deliver gives messages to the first viewer, and then the answers to the handshakes that it begins.
func (m *hostileRelay) deliver(queue ...Message) {
	m.t.Helper()
	for i := 0; i < len(queue); i++ {
		replies, _, err := m.viewers[0].Receive(queue[i])
		if err != nil || i > 10 {
			m.t.Fatalf("the viewer's Receive of message %d = %v, want nil and at most 11 messages", i, err)
		}
		for _, r := range replies {
			c, err := ParseControl(r.Data)
			if err != nil {
				m.t.Fatal(err)
			}
			queue = append(queue, m.answer(c.(Hs1)))
		}
	}
}
