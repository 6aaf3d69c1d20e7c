package hostile

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/coder/websocket"
	"google.golang.org/protobuf/proto"

	"blindpost/shared/client/skald"
	"blindpost/shared/dialect/skald/skaldpb"
)

// Bounds of what the relay remembers of a connection and does to it.
const (
	maxSize     = 1 << 20
	writeBudget = time.Minute
)

// Relay is a malicious relay. It acts only when called: [Relay.Step] handles the frames that have
// arrived, and [Relay.Mischief] performs one unprompted attack.
type Relay struct {
	serving sync.WaitGroup

	mu sync.Mutex
	// malice is the share of frames that are handled wrongly.
	malice     float64
	rng        *rand.Rand
	own        ownKey
	conns      []*conn
	namespaces map[skald.NamespaceID]*namespace
	// seen holds all messages of the endpoints, and held those that will be delivered late.
	seen, held []sentMessage
	nonces     map[string]bool
	// marker is in every plaintext.
	marker []byte
	broken []string
	done   map[string]int
	closed bool
	// swap has the relay put in its own exchange key for each client.
	swap bool
	// steps counts calls of Step; stepped is closed with each.
	steps   int
	stepped chan struct{}
}

// namespace is what the relay knows about an agent and its clients.
type namespace struct {
	agent    skald.PublicKey
	exchange skald.ExchangeKey // from a QR code; zero if the relay has not seen one
	paired   []*skaldpb.ClientPaired
	listed   [][]byte
	mailbox  map[skald.PublicKey][]*skaldpb.Message
	token    []byte
}

type sentMessage struct {
	ns       skald.NamespaceID
	from, to skald.PublicKey
	m        *skaldpb.Message
}

// conn is a connection of an endpoint.
type conn struct {
	r        *Relay
	ws       *websocket.Conn
	stage    stage
	ns       skald.NamespaceID
	key      skald.PublicKey
	isAgent  bool
	inbox    []*skaldpb.RelayFrame
	gone     bool
	out      chan outgoing
	finished chan struct{}
}

// outgoing is a message or the end of the connection. Both go through one queue, so that a seed is
// repeatable.
type outgoing struct {
	data []byte
	end  bool
	code websocket.StatusCode // 0 to cut it
}

type stage int

const (
	fresh stage = iota
	challenged
	admitted
)

// New makes a relay whose choices come from a seed. It is honest until SetMalice. marker is in
// every plaintext that the endpoints send.
func New(seed uint64, marker string) *Relay {
	rng := rand.New(rand.NewPCG(seed, 1))
	return &Relay{
		rng:        rng,
		own:        newOwnKey(byte(rng.IntN(256))),
		namespaces: make(map[skald.NamespaceID]*namespace),
		nonces:     make(map[string]bool),
		marker:     []byte(marker),
		done:       make(map[string]int),

		stepped: make(chan struct{}),
	}
}

// SetMalice sets the share of frames that are handled wrongly, from 0 to 1.
func (r *Relay) SetMalice(share float64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.malice = share
}

// SwapKeys says whether the relay puts its own exchange key in the place of each client's.
func (r *Relay) SwapKeys(swap bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.swap = swap
}

// Steps returns how often Step was called.
func (r *Relay) Steps() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.steps
}

// AwaitSteps waits until Step has been called n times.
func (r *Relay) AwaitSteps(n int) {
	for {
		r.mu.Lock()
		steps := r.steps
		stepped := r.stepped
		r.mu.Unlock()
		if steps >= n {
			return
		}
		<-stepped
	}
}

// Learn tells the relay a pairing code: it may have been shown to anybody.
func (r *Relay) Learn(qr skald.PairingQR) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.namespaceOf(qr.Namespace, qr.AgentKey).exchange = qr.AgentExchange
}

// Listed returns how many clients the agent of a namespace has authorised in its last list.
func (r *Relay) Listed(ns skald.NamespaceID) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.namespaceOf(ns, skald.PublicKey{}).listed)
}

// Broken returns the violations that the relay has seen endpoints commit.
func (r *Relay) Broken() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.broken)
}

// Done returns how often the relay has performed each attack.
func (r *Relay) Done() map[string]int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.done)
}

// Close ends all connections and waits for them.
func (r *Relay) Close() {
	r.mu.Lock()
	r.closed = true
	for _, c := range r.conns {
		go c.ws.CloseNow()
	}
	r.mu.Unlock()
	r.serving.Wait()
}

func (r *Relay) countAttack(what string) { r.done[what]++ }

func (r *Relay) violate(format string, args ...any) {
	r.broken = append(r.broken, fmt.Sprintf(format, args...))
}

// chance is true in a share p of cases.
func (r *Relay) chance(p float64) bool { return r.rng.Float64() < p }

func (r *Relay) bytes(n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(r.rng.Uint32())
	}
	return b
}

func pick[E any](r *Relay, from []E) (e E, ok bool) {
	if len(from) == 0 {
		return e, false
	}
	return from[r.rng.IntN(len(from))], true
}

func (r *Relay) namespaceOf(ns skald.NamespaceID, agent skald.PublicKey) *namespace {
	h := r.namespaces[ns]
	if h == nil {
		h = &namespace{mailbox: make(map[skald.PublicKey][]*skaldpb.Message)}
		r.namespaces[ns] = h
	}
	if agent != (skald.PublicKey{}) {
		h.agent = agent
	}
	return h
}

// ServeHTTP accepts a WebSocket connection, or sends a misleading HTTP response.
func (r *Relay) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	r.serving.Add(1)
	defer r.serving.Done()
	r.mu.Lock()
	lie := ""
	if r.chance(r.malice / 4) {
		lie, _ = pick(r, []string{"redirect", "status", "page"})
		r.countAttack("http " + lie)
	}
	closed := r.closed
	r.mu.Unlock()
	switch {
	case closed:
		http.Error(w, "gone", http.StatusServiceUnavailable)
		return
	case lie == "redirect":
		http.Redirect(w, req, "http://inside.test/latest/meta-data", http.StatusTemporaryRedirect)
		return
	case lie == "status":
		http.Error(w, "no", http.StatusTeapot)
		return
	case lie == "page":
		_, _ = w.Write([]byte("<html>"))
		return
	}
	ws, err := websocket.Accept(w, req, nil)
	if err != nil {
		return
	}
	ws.SetReadLimit(maxSize)
	c := &conn{r: r, ws: ws, out: make(chan outgoing, 1024), finished: make(chan struct{})}
	r.mu.Lock()
	r.conns = append(r.conns, c)
	r.mu.Unlock()
	var writer sync.WaitGroup
	writer.Go(c.write)
	c.read()
	r.mu.Lock()
	c.gone = true
	r.conns = slices.DeleteFunc(r.conns, func(o *conn) bool { return o == c })
	r.mu.Unlock()
	close(c.finished)
	writer.Wait()
	_ = ws.CloseNow()
}

func (c *conn) read() {
	for {
		_, b, err := c.ws.Read(context.Background())
		if err != nil {
			return
		}
		f := &skaldpb.RelayFrame{}
		if proto.Unmarshal(b, f) == nil {
			c.r.mu.Lock()
			c.inbox = append(c.inbox, f)
			c.r.mu.Unlock()
		}
	}
}

func (c *conn) write() {
	for {
		select {
		case o := <-c.out:
			if !c.put(o) {
				return
			}
		case <-c.finished:
			return
		}
	}
}

// put writes a message, or ends the connection, and reports whether to go on.
func (c *conn) put(o outgoing) bool {
	switch {
	case o.end && o.code == 0:
		_ = c.ws.CloseNow()
		return false
	case o.end:
		_ = c.ws.Close(o.code, "because")
		return false
	}
	kind := websocket.MessageBinary
	if len(o.data) > 0 && o.data[0] == '#' {
		kind = websocket.MessageText
	}
	ctx, cancel := context.WithTimeout(context.Background(), writeBudget)
	defer cancel()
	return c.ws.Write(ctx, kind, o.data) == nil
}

// send queues a frame; a full queue loses it, which is one more thing that relays do.
func (c *conn) send(f *skaldpb.RelayFrame) {
	b, err := proto.Marshal(f)
	if err == nil {
		c.sendBytes(b)
	}
}

func (c *conn) sendBytes(b []byte) { c.queue(outgoing{data: b}) }

// end closes the connection after the queued messages. With code 0 it sends no close frame.
func (c *conn) end(code websocket.StatusCode) { c.queue(outgoing{end: true, code: code}) }

func (c *conn) queue(o outgoing) {
	select {
	case c.out <- o:
	default:
	}
}
