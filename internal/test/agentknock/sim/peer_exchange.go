package sim

import (
	"bytes"
	"fmt"
	"time"

	peer "blindpost/shared/client/agentknock"
)

// peerExchange is one exchange (a request, its response and its completion), as the simulated client
// and device know it. Its maps are keyed by those three kinds of message.
type peerExchange struct {
	id     string
	client *client
	// clientID is the id that the client had when it began the exchange.
	clientID string
	began    time.Time
	pairing  bool
	abort    bool // the client completes without waiting for a response
	// completionOnly says that the client has sent the completion without the request.
	completionOnly bool

	// sent holds all payloads that were ever sent, by kind. The relay decides which one counts.
	sent map[string][][]byte
	// sentOn are the connections on which a message was sent.
	sentOn map[string][]*connection

	// firstResponse is the response that the relay has stored. idReused says that the relay has forgotten
	// the exchange and begun another one with its id; see idMayBeReused.
	firstResponse []byte
	idReused      bool

	// The client's view.
	requested        int // the step at which it has sent the request last
	acked, completed bool
	over             bool // inactive, or refused for good
	response         []byte

	// The device's view.
	received  map[string][]byte
	owesAck   map[string]bool // messages that it has and has not acked
	sentAck   map[string]bool // acks that it has sent
	responded bool            // it has sent its response
	answered  bool            // the relay has its response, or wants none
	stored    bool            // it has had the request
	ended     bool            // it resumes the exchange no more
}

func (w *world) newExchange(c *client, id string) *peerExchange {
	x := &peerExchange{
		id: id, client: c, clientID: c.id, began: w.e.Now(), abort: w.e.Chance(w.plan.abort),
		sentOn: map[string][]*connection{}, sent: map[string][][]byte{}, received: map[string][]byte{}, owesAck: map[string]bool{}, sentAck: map[string]bool{},
	}
	w.exchanges[id] = x
	w.order = append(w.order, x)
	return x
}

func (x *peerExchange) String() string { return fmt.Sprintf("%s of %v", x.id, x.client) }

// frame makes a frame about the exchange. A repeated message usually keeps its last payload. One in
// five gets a new one, to test that the relay keeps the first.
func (x *peerExchange) frame(typ, kind string) peer.Frame {
	f := peer.Frame{Type: typ, ClientID: x.clientID, RequestID: x.id, Kind: kind}
	if typ != peer.Message {
		return f
	}
	if kind == peer.Response && x.idReused && x.firstResponse != nil {
		f.Payload = x.firstResponse // the client may have that one, and the relay no longer knows it
		return f
	}
	w := x.client.world
	if len(x.sent[kind]) == 0 || w.e.Chance(200) {
		x.sent[kind] = append(x.sent[kind], w.newPayload())
	}
	all := x.sent[kind]
	f.Payload = all[len(all)-1]
	return f
}

// wasSent reports whether a payload is one that the other side has sent.
func (x *peerExchange) wasSent(kind string, payload []byte) bool {
	for _, p := range x.sent[kind] {
		if bytes.Equal(p, payload) {
			return true
		}
	}
	return false
}

// idMayBeReused says that the relay may have forgotten the exchange, and that a clock which was set
// back has made its id fresh again. A request that is repeated then begins an ordinary exchange,
// which nobody finishes.
func (x *peerExchange) idMayBeReused() bool {
	e := x.client.world.e
	return e.SetBack() && e.Latest().Sub(x.began) > 24*time.Hour
}

// finished says that the client has nothing more to do with it.
func (x *peerExchange) finished() bool { return x.completed || x.over }
