package history

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/oklog/ulid/v2"
)

// knockFrame is a frame of Agentknock.
type knockFrame struct {
	Type       string          `json:"type"`
	Kind       string          `json:"kind,omitempty"`
	Client     string          `json:"client_id,omitempty"`
	ID         string          `json:"request_id,omitempty"`
	Payload    json.RawMessage `json:"payload,omitempty"`
	State      string          `json:"state,omitempty"`
	Exchange   string          `json:"exchange,omitempty"`
	Request    string          `json:"request,omitempty"`
	Response   string          `json:"response,omitempty"`
	Completion string          `json:"completion,omitempty"`
	Error      string          `json:"error,omitempty"`
	Retryable  bool            `json:"retryable,omitempty"`
}

func (s *socket) json(v any) {
	var b bytes.Buffer
	out := json.NewEncoder(&b)
	out.SetEscapeHTML(false)
	_ = out.Encode(v) // cannot fail for our frames
	s.text(bytes.TrimSpace(b.Bytes()))
}

func (s *socket) parse(data []byte, v any) {
	s.h.note(s.name, "< %s", data)
	if err := json.Unmarshal(data, v); err != nil {
		s.h.fail("protocol", "%v gets a frame that is not valid: %v", s, err)
	}
}

// knockWorkload drives the Agentknock protocol, in which clients send requests to a device (a phone). The twin
// is a second device with the same token. An exchange is a request with its response and completion.
type knockWorkload struct {
	h            *History
	id, address  string
	device, twin *device
	clients      []*client
	exchanges    []*exchange
	byID         map[string]*exchange
}

// client is a workstation. wanted is the state that the device wants for it, and told the state
// that the relay has confirmed.
type client struct {
	id, token    string
	wanted, told string
	enrolled     bool
	upgrades     []upgrade
	sets         []*stateChange
}

func newKnockWorkload(h *History) workload {
	k := &knockWorkload{h: h, address: hex.EncodeToString(h.bytes(16)), byID: map[string]*exchange{}}
	k.id = k.newID()
	token := k.newToken()
	k.device = k.newDevice("device", token)
	k.twin = k.newDevice("twin", token)
	k.twin.asleep = 1
	h.running.Go(func() {
		err := k.post("claim", token, fmt.Sprintf(`{"device_token":%q}`, token))
		if err == nil {
			err = k.post("address", token, fmt.Sprintf(`{"address_id":%q}`, k.address))
		}
		if err == nil {
			err = k.post("push", token, `{"fid":"`+installationID+`"}`)
		}
		h.do(func() {
			if err != nil {
				h.fail("protocol", "the device cannot begin: %v", err)
			}
			k.device.connect()
			k.pair()
			k.pair()
		})
	})
	return k
}

// post repeats a call that has no answer: on a busy machine the relay's timeouts may end it.
func (k *knockWorkload) post(path, token, body string) (err error) {
	for range 5 {
		if err = k.postOnce(path, token, body); err == nil || errors.Is(err, errRefused) || k.h.House != Process {
			break
		}
	}
	return err
}

var errRefused = errors.New("refused")

func (k *knockWorkload) postOnce(path, token, body string) error {
	conn, err := k.h.relay.Dial()
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(k.h.Patience()))
	fmt.Fprintf(conn, "POST /v1/device/%s/%s HTTP/1.1\r\nHost: localhost\r\n%sAuthorization: Bearer %s\r\n"+
		"Content-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", k.id, path, forwarded(1), token, len(body), body)
	res, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err == nil && res.StatusCode != http.StatusOK {
		return fmt.Errorf("%s is %w with %s", path, errRefused, res.Status)
	}
	return err
}

func (k *knockWorkload) newID() string {
	id := ulid.ULID(k.h.bytes(16))
	id.SetTime(ulid.Now())
	return id.String()
}

func (k *knockWorkload) newToken() string { return base64.RawURLEncoding.EncodeToString(k.h.bytes(32)) }

func (k *knockWorkload) pair() *exchange {
	c := &client{id: k.newID(), token: k.newToken()}
	k.clients = append(k.clients, c)
	return k.begin(c, c.id, "/v1/address/"+k.address+"/request/"+c.id)
}

func (k *knockWorkload) ask(c *client) *exchange {
	return k.begin(c, k.newID(), "/v1/device/"+k.id+"/client/"+c.id)
}

func (k *knockWorkload) victim(s Step) *peer {
	if s.Do == "twin" {
		return k.twin.peer
	}
	if e := k.exchanges[len(k.exchanges)-1-s.N%2]; s.Who%3 > 0 && !e.finished {
		return e.peer
	}
	return k.device.peer
}

// do performs a user action of the plan. s.Who and s.N are random numbers that select the client and variant.
func (k *knockWorkload) do(s Step) {
	c := k.clients[s.Who%len(k.clients)]
	if !c.enrolled {
		c = k.clients[0]
	}
	switch s.Do {
	case "ask":
		k.ask(c).thinkTime = s.For / 10
	case "abort":
		e := k.ask(c)
		e.thinkTime = s.For / 10
		k.h.after(between(k.h.rand, s.For/20, s.For/5), e.complete)
	case "cross": // the client aborts while the device answers, and the device then asks for the state
		e := k.ask(c)
		k.h.within(4*maxLatency, e.complete)
		k.h.within(3*time.Second, func() { k.device.queryState(e) })
	case "ask the absent":
		k.h.leave(k.device.peer)
		k.ask(c).pushes = k.h.relay.Pushes() + 1
	case "sleep until rung":
		k.h.sleepUntilRung(k.device.peer)
	case "pairing off":
		k.pairingOff()
	case "burst":
		count := 2
		if s.N%60 == 0 {
			count = inboxSize + 6
		}
		for i := range count {
			k.ask(k.clients[i%2])
		}
	case "look":
		k.device.queryState(k.exchanges[max(0, len(k.exchanges)-1-s.N%4)])
	case "pair":
		if len(k.clients) < 4 {
			k.pair()
		}
	case "suspend":
		k.device.want(c, "suspended")
		k.h.after(s.For, func() { k.device.want(c, "active") })
	case "waver": // the device takes a suspension back on its next connection
		k.device.want(c, "suspended")
		k.h.after(2*maxLatency, func() {
			k.device.redial()
			k.device.want(c, "active")
		})
		k.h.after(10*time.Second, func() { k.ask(c) })
	case "revoke":
		if c != k.clients[0] {
			k.device.want(c, "revoked")
		}
	}
}

func (k *knockWorkload) finalActions() []func() {
	return []func(){func() {
		k.device.queryState(k.exchanges[k.h.rand.IntN(len(k.exchanges))])
		k.ask(k.clients[1])
	}, k.device.sleep, func() {
		k.h.wantPush(k.h.relay.Pushes())
		k.ask(k.clients[0])
	}, k.device.wake}
}

func (k *knockWorkload) waitingFor() string {
	if k.device.asleep > 0 {
		return ""
	}
	if !k.device.sock.healthy() || !k.device.caughtUp {
		return "the device has not caught up"
	}
	for _, c := range k.clients {
		if c.wanted != c.told {
			return fmt.Sprintf("client %s is not %s", c.id, c.wanted)
		}
	}
	for _, e := range k.exchanges {
		switch {
		case !e.finished:
			return fmt.Sprintf("%s (%s) is not finished", e.who, e.id)
		case e.acked[completion] && e.client.wanted != "revoked" && (!e.handled[request] || !e.handled[completion]):
			return fmt.Sprintf("the device has not got all of %s (%s)", e.who, e.id)
		}
	}
	return ""
}
