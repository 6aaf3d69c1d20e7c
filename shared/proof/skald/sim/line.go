package sim

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"blindpost/shared/dialect/skald"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
	"blindpost/shared/proof/engine"
)

// line is what is known of a connection.
type line struct {
	world *world
	sock  *engine.Socket

	// The peer's.
	peer    *peer
	role    authRole
	nonce   []byte
	handled int64 // frames that handlers were given, without Auth
	authed  bool  // AuthOk has been read
	unlucky bool  // the answer to its first write is lost
	token   *pairingWindow
	claims  *peer     // of an impostor
	dialed  time.Time // by the relay's clock

	// The peer's, with acknowledged delivery.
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

	// The model's.
	lane  string // that the connection has joined with
	epoch int64
	joins int
	// joinedAt is when it joined last.
	joinedAt       time.Time
	admissionBegan time.Time
	// peak is the highest that the relay's clock was before it was set, since the dial.
	peak time.Time
	// ownPostLooksLate says that the front may show a post to it as activity of the peer.
	ownPostLooksLate bool
	// reopened says that its mailbox has had to be emptied again.
	reopened  bool
	view      map[*peer]bool // presence as this connection was told
	want      map[*peer]bool // presence as it must have been told in the end
	lists     []*said        // the Authorize frames that were answered
	announced []announcement // that the front has taken
	read      []announcement // that the peer has read
	posts     map[*message]int
	marked    map[uint64]*entry // what was posted with a mark
}

func (k *line) String() string { return k.sock.String() }

// forgotten reports whether the relay may have forgotten the connection, because its clock
// was set forward.
func (k *line) forgotten() bool { return !k.world.e.Latest().Before(k.dialed.Add(engine.RecordTTL)) }

// said is what is known of a frame of a peer.
type said struct {
	what     string
	msg      *message
	listed   map[*peer]bool // Authorize: who is on it
	list     bool
	window   *pairingWindow // PairingStart, Auth of a pairing
	nonsense bool

	// Of a frame of acknowledged delivery.
	items   []*item
	command *item // the one among them that is no message
	ack     uint64
}

// messages are those in the frame; s may be nil.
func (s *said) messages() (all []*message) {
	if s == nil {
		return nil
	}
	if s.msg != nil {
		return []*message{s.msg}
	}
	for _, it := range s.items {
		all = append(all, it.said.messages()...)
	}
	return all
}

func (s *said) carries(m *message) bool { return slices.Contains(s.messages(), m) }

func (s *said) String() string {
	if s.msg != nil {
		return s.msg.String()
	}
	return s.what
}

// facts are what the checks want to know about a task.
type facts struct {
	messages        map[*message]*messageFacts
	refused         bool // an Error was answered
	closedOwn       bool
	ended           bool
	revoked         *lane // by the operator
	sawUnauthorised bool
	sawClosedWindow bool
	sawNoGroup      bool
	joined          bool // the record of its connection has a member, when it was last read

	pairings    int                  // of its namespace, when the task began
	revocations int                  // the same
	denied      []*line              // open connections to which the front has denied it a post
	touched     []*peer              // whose presence this task has changed
	laneRead    map[string]time.Time // when a lane was last read
	pushToken   string               // of the member that a push job has read
}

// messageFacts are what the checks want to know about one message of a task.
type messageFacts struct {
	stored, posted    bool // what happened to it
	offline           bool // PeerOffline was answered
	stale             bool // a newer connection of the sender had spoken
	sawFull, sawUnfit bool // at some step the recipient's lane was full; it could not be sent to
	sawNoRoom         bool // at some step it was full, and no message in it had to give way
	sawOffline        bool
	free              bool // it is a copy of what is stored, and costs no rate budget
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

// lineOf is the connection whose event a task handles; nil if it handles none.
func lineOf(t *engine.Task) *line {
	if t.Socket == nil {
		return nil
	}
	return t.Socket.Owner.(*line)
}

func factsOf(t *engine.Task) *facts { return t.Owned.(*facts) }

// saidOf is the frame that a task handles; nil if it handles none.
func saidOf(t *engine.Task) *said {
	s, _ := t.About.(*said)
	return s
}

// line finds a connection; nil if there was none of that id.
func (w *world) line(id gateway.Conn) *line {
	if k := w.e.Socket(id); k != nil {
		return k.Owner.(*line)
	}
	return nil
}

// dial opens a connection of a peer.
func (w *world) dial(p *peer, role authRole) *line {
	k := &line{
		world: w, peer: p, role: role, dialed: w.e.Now(),
		view: make(map[*peer]bool), want: make(map[*peer]bool), posts: make(map[*message]int), marked: make(map[uint64]*entry),
	}
	if role == asAgent || role == asClient {
		p.acks = p.acks || w.plan.upgrades && w.e.Chance(100)
		k.acks = p.acks
	}
	if k.acks { // on our own server, half of the connections are binary
		k.text, k.sentIn = w.e.Plan.Mode == engine.Functions || w.e.Chance(500), map[uint64][]*item{}
	}
	w.lines = append(w.lines, k)
	k.sock = w.e.Dial(k, p.name, skald.Path, nil, byte(p.ident.index))
	return k
}

// send sends a frame, through the outbox if the connection has one.
func (k *line) send(what string, f *skaldpb.RelayFrame, about *said) {
	about.what = what
	if k.acks && f.GetAuth() == nil && !about.nonsense {
		k.hold(f, about)
		return
	}
	k.sendPlain(f, about)
}

// sendPlain puts a frame into the hands of the front.
func (k *line) sendPlain(f *skaldpb.RelayFrame, about *said) {
	data, err := proto.Marshal(f)
	if err != nil {
		panic(err)
	}
	k.sock.SendAbout(data, false, about)
}
