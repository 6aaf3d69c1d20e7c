package sim

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"blindpost/internal/test/engine"
	"blindpost/shared/dialect/skald"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
)

// connection holds what the simulated peer and the model know about one connection. The
// front is the WebSocket gateway, and a connection "joins" when the relay makes it a member's current one.
type connection struct {
	world *world
	sock  *engine.Socket

	// The peer's state.
	peer             *peer
	role             authRole
	nonce            []byte
	handled          int64 // frames that handlers were given, without Auth
	authed           bool  // AuthOk has been read
	losesFirstAnswer bool  // the answer to its first write is lost
	token            *pairingWindow
	claims           *peer     // whom an impostor claims to be
	dialed           time.Time // by the relay's clock

	// The peer's state for acknowledged delivery.
	acks                bool
	text                bool   // frames may be reordered, repeated or dropped
	suspended           bool   // the app does nothing
	throttled           bool   // it waits after a retry
	envelopes, inFlight uint64 // how many it has sent; the one that it waits for
	sentIn              map[uint64][]*item
	last, acked         uint64                // the deliveries that it has handled and acknowledged last
	overtaken           []*skaldpb.RelayFrame // on their way to it
	behindGap           []*skaldpb.RelayFrame
	taken               []*entry // what it has handled
	delayed             []func() // frames that are held back

	// The model's state.
	mailboxID string // the mailbox that its member had when it joined
	epoch     int64
	joins     int
	// replaced counts the takeovers of its member since it joined last, from the one that replaced it.
	replaced int
	// joinedAt is when it joined last.
	joinedAt       time.Time
	admissionBegan time.Time
	// maxClock is the highest that the relay's clock was before it was set, since the dial.
	maxClock time.Time
	// ownPostLooksLate says that the front may show a post to it as activity of the peer.
	ownPostLooksLate bool
	// reopened says that its mailbox has had to be emptied again.
	reopened  bool
	view      map[*peer]bool // presence as this connection was told
	want      map[*peer]bool // presence as it must have been told in the end
	lists     []*sentFrame   // the Authorize frames that were answered
	announced []announcement // that the front has taken
	read      []announcement // that the peer has read
	posts     map[*message]int
	marked    map[uint64]*entry // what was posted with a mark
}

func (k *connection) String() string { return k.sock.String() }

// forgotten reports whether the relay may have forgotten the connection, because its clock
// was set forward.
func (k *connection) forgotten() bool {
	return !k.world.e.Latest().Before(k.dialed.Add(engine.RecordTTL))
}

// sentFrame describes a frame that a peer has sent. The engine passes it to the checks as Task.About.
type sentFrame struct {
	what    string
	msg     *message
	listed  map[*peer]bool // Authorize: who is on it
	list    bool
	window  *pairingWindow // PairingStart, Auth of a pairing
	invalid bool
	// revocations counts the operator's revocations in the namespace before the run that has answered this Authorize.
	revocations int

	// These are set only with acknowledged delivery.
	items   []*item
	command *item // the one item that is not a message
	ack     uint64
}

// messages returns the messages in the frame; s may be nil.
func (s *sentFrame) messages() (all []*message) {
	if s == nil {
		return nil
	}
	if s.msg != nil {
		return []*message{s.msg}
	}
	for _, it := range s.items {
		all = append(all, it.sentFrame.messages()...)
	}
	return all
}

func (s *sentFrame) carries(m *message) bool { return slices.Contains(s.messages(), m) }

func (s *sentFrame) String() string {
	if s.msg != nil {
		return s.msg.String()
	}
	return s.what
}

// facts records what a task has done and could have seen, so that its answers can be checked.
type facts struct {
	messages        map[*message]*messageFacts
	refused         bool // an Error was answered
	closedOwn       bool
	ended           bool
	revoked         *mailbox // by the operator
	sawUnauthorised bool
	sawClosedWindow bool
	sawNoGroup      bool
	joined          bool // the record of its connection has a member, when it was last read

	pairings    int                  // of its namespace, when the task began
	revocations int                  // likewise, when the task began
	denied      []*connection        // open connections to which the front has denied it a post
	touched     []*peer              // whose presence this task has changed
	mailboxRead map[string]time.Time // when a mailbox was last read
	pushToken   string               // of the member that a push job has read
}

// messageFacts are what the checks want to know about one message of a task.
type messageFacts struct {
	stored, posted               bool // what happened to it
	offline                      bool // PeerOffline was answered
	stale                        bool // a newer connection of the sender had spoken
	sawFull, sawInvalidRecipient bool // at some step the recipient's mailbox was full; at some step it was no valid recipient
	sawNoRoom                    bool // at some step it was full, and no message in it had to give way
	sawOffline                   bool
	free                         bool // it is a copy of what is stored, and costs no rate budget
}

func (f *facts) about(m *message) *messageFacts {
	if f.messages == nil {
		f.messages = map[*message]*messageFacts{}
	}
	if f.messages[m] == nil {
		f.messages[m] = &messageFacts{}
	}
	return f.messages[m]
}

// connectionOf returns the connection whose event a task handles; nil if it handles none.
func connectionOf(t *engine.Task) *connection {
	if t.Socket == nil {
		return nil
	}
	return t.Socket.Owner.(*connection)
}

func factsOf(t *engine.Task) *facts { return t.Owned.(*facts) }

// frameOf returns the frame that a task handles; nil if it handles none.
func frameOf(t *engine.Task) *sentFrame {
	s, _ := t.About.(*sentFrame)
	return s
}

// connection returns the connection with the given id, or nil.
func (w *world) connection(id gateway.Conn) *connection {
	if k := w.e.Socket(id); k != nil {
		return k.Owner.(*connection)
	}
	return nil
}

// dial opens a connection of a peer.
func (w *world) dial(p *peer, role authRole) *connection {
	k := &connection{
		world: w, peer: p, role: role, dialed: w.e.Now(),
		view: make(map[*peer]bool), want: make(map[*peer]bool), posts: make(map[*message]int), marked: make(map[uint64]*entry),
	}
	if role == asAgent || role == asClient {
		p.acks = p.acks || (w.plan.upgrades && w.e.Chance(100))
		k.acks = p.acks
	}
	if k.acks { // on our own server, half of the connections are binary
		k.text = w.e.Plan.Mode == engine.Functions || w.e.Chance(500)
		k.sentIn = map[uint64][]*item{}
	}
	w.connections = append(w.connections, k)
	k.sock = w.e.Dial(k, p.name, skald.Path, nil, byte(p.ident.index))
	return k
}

// send sends a frame, through the outbox if the connection has one.
func (k *connection) send(what string, f *skaldpb.RelayFrame, about *sentFrame) {
	about.what = what
	if k.acks && f.GetAuth() == nil && !about.invalid {
		k.hold(f, about)
		return
	}
	k.sendPlain(f, about)
}

// sendPlain sends a frame directly to the front.
func (k *connection) sendPlain(f *skaldpb.RelayFrame, about *sentFrame) {
	data, err := proto.Marshal(f)
	if err != nil {
		panic(err)
	}
	k.sock.SendAbout(data, false, about)
}
