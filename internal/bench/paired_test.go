package bench

import (
	"encoding/binary"
	"slices"
	"strings"
	"testing"
)

func TestDurableStoresAndReadsBack(t *testing.T) {
	relay, err := (&launcher{t: t}).launch(t.Context(), false, "")
	if err != nil {
		t.Fatal(err)
	}
	r, err := Durable(t.Context(), Config{Senders: 2, MessageBytes: 256}, relay, nil, 3)
	if errStop := relay.Stop(); err != nil || errStop != nil || !(r[StoredRate] > 0) {
		t.Errorf("Durable = %v, %v, and Stop = %v; want a positive rate and no errors", r, err, errStop)
	}
}

// The client for third-party brokers reports a lost or duplicated message. 0x82 begins a binary
// WebSocket frame, and 0x88 a close frame.
func TestBrokerDeliveriesAreChecked(t *testing.T) {
	// In this protocol every stampSize bytes are a delivery.
	broker := &Broker{Split: func(stream []byte) (Event, int, error) {
		if len(stream) < stampSize {
			return Event{}, 0, nil
		}
		return Event{Delivery, stream[:stampSize]}, stampSize, nil
	}}
	for want, numbers := range map[string][]uint64{
		"closed the connection":             {1, 2, 3},
		"message 3 arrived after message 1": {1, 3},
		"message 2 arrived after message 2": {1, 2, 2},
	} {
		var stream, frames []byte
		for _, n := range numbers {
			stream = append(binary.BigEndian.AppendUint64(stream, n), make([]byte, stampSize-8)...)
		}
		for piece := range slices.Chunk(stream, 11) { // deliveries span frames
			frames = append(append(frames, 0x82, byte(len(piece))), piece...)
		}
		frames = append(frames, 0x88, 0)
		c := &brokerConn{conn: &conn{buf: frames, w: len(frames)}, broker: broker, size: stampSize}
		if err := c.watch(); !strings.Contains(err.Error(), want) {
			t.Errorf("%v ends with %q, want %q", numbers, err, want)
		}
	}
}
