package sim

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"blindpost/internal/test/engine"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// model mirrors the parts of the table that the properties refer to. It is updated from each write,
// so it depends on how the core lays out its items.
type model struct {
	world     *world
	members   map[table.Key]*member
	mailboxes map[string]*mailbox
	groups    map[string]*group
	entries   []*entry // every entry that was ever stored
}

// member mirrors the item of a member.
type member struct {
	key                          table.Key
	group                        string
	peer                         *peer
	mailboxID, gen, status, role string
	pushToken                    string
	list                         string // names the list that is being applied
	again                        bool   // it was a member before it paired
	rejected                     bool   // it is not to be announced again
	suspended                    bool
	conn                         gateway.Conn
	connState                    int64 // 1 while its mailbox is being drained, 2 afterwards
	epoch                        int64 // grows with each connection that joins
	tail                         int64 // the number of the last entry in its mailbox
	storedCount, transientCount  int64 // the relay's counters of the entries in its mailbox
	total                        int64 // the relay's count of the stored messages that were ever put into its mailbox; see total.go
	seen                         time.Time
}

// mailbox mirrors the stored entries of one member.
type mailbox struct {
	id       string
	owner    table.Key
	peer     *peer
	dead     string       // why the mailbox was deleted; empty while it exists
	conn     gateway.Conn // the current connection when it ended
	silent   int          // the step at which AuthorizeOk has confirmed its revocation
	nth      int          // which pairing of a phone has made it
	by       *connection  // the connection on which the phone paired
	paired   int          // the step at which the phone paired
	rejected int          // the step at which its phone was rejected
	entries  map[int64]*entry
	last     int64
	// Frames that were deleted after they had expired: the counters of the relay go on
	// counting them.
	lateStored, lateTransient int64
	// Frames that were deleted after a clock that was set back had revived them: the counters
	// have gone down for each, although they may not have counted it any more.
	revivedStored, revivedTransient int64
	newest                          map[string]int   // the last message of a sender with acknowledged delivery, by its mailbox id
	fences                          map[string]int64 // the highest epoch that a sender has spoken with, by its mailbox id
}

// entry mirrors a frame in a mailbox.
type entry struct {
	mailbox  *mailbox
	seq      int64
	msg      *message // nil: a notice of the relay
	paired   *peer    // for a ClientPaired, the phone that it announces
	nth      int      // which pairing that is
	conn     gateway.Conn
	expires  time.Time
	put      int            // the step at which it was stored
	putAfter time.Time      // for a presence event, when the handler that stored it began, by the relay's clock
	posted   bool           // a post to a connection without acknowledgements was attempted
	sent     bool           // the front has taken it
	handed   []gateway.Conn // to whom it was posted
	read     bool           // the peer has it; with acknowledged delivery, a handler has its acknowledgement
	lapsed   bool           // it had expired before the clock was set
	misdated bool           // see world.misdated
	posters  []*engine.Task
	// presence is the event that the entry holds, until its expiry has explained a repeated event.
	presence *skaldpb.PresenceEvent
}

// group mirrors what is known of a namespace in the relay.
type group struct {
	root     table.Key
	gen      string
	hasRoot  bool
	recorded *recordedList // the list that is being applied
	// idle is since when nobody has been connected, by the relay's clock; it is
	// meaningless while somebody is.
	idle time.Time
	// outlived is when the phones that the operator has revoked were last connected, or when a suspension has ended.
	outlived time.Time
	// accepted counts the stored messages of this generation, and mayMiss those that its total may lack; see total.go.
	accepted, mayMiss int64
}

// recordedList is an Authorize that the relay has stored and is still applying.
type recordedList struct {
	allowed map[*peer]bool
	step    int // when it was stored
	crashes int // how many there were before
}

func (g *model) init(w *world) {
	g.world = w
	g.members = make(map[table.Key]*member)
	g.mailboxes = make(map[string]*mailbox)
	g.groups = make(map[string]*group)
}

const (
	groupPrefix   = "g/"
	memberSort    = "m/"
	mailboxPrefix = "l/"
	connPrefix    = "c/"
	rootSort      = "x/root"
	windowSort    = "x/pairing"
)

func (g *model) mailbox(id string) *mailbox {
	box := g.mailboxes[id]
	if box == nil {
		box = &mailbox{id: id, entries: make(map[int64]*entry), fences: make(map[string]int64), newest: make(map[string]int)}
		g.mailboxes[id] = box
	}
	return box
}

func (g *model) group(name string) *group {
	gr := g.groups[name]
	if gr == nil {
		gr = &group{}
		g.groups[name] = gr
	}
	return gr
}

// memberOf returns the model of a peer's member item, or nil.
func (g *model) memberOf(p *peer) *member {
	if p.key.Sort == "" {
		p.key = table.Key{Partition: groupPrefix + p.space.group, Sort: memberSort + p.ident.hex}
	}
	return g.members[p.key]
}

// online reports whether a member has a connection, as far as the relay can
// know.
func (g *model) online(m *member) bool {
	return m != nil && m.conn != "" && !g.world.e.Gone(m.conn)
}

// expired reports whether the entry has expired, even if the clock was set back since.
func (e *entry) expired() bool {
	return e.lapsed || e.expiredAt(e.mailbox.world().e.Now())
}

func (e *entry) expiredAt(t time.Time) bool { return !e.expires.IsZero() && !t.Before(e.expires) }

// stored reports whether the entry counts towards the mailbox cap.
func (e *entry) stored() bool { return e.conn == "" && e.paired == nil }

func (box *mailbox) world() *world { return box.peer.world }

// depth returns the number of stored frames that have not expired.
func (box *mailbox) depth() int64 {
	var n int64
	for _, e := range box.entries {
		if e.stored() && !e.expired() {
			n++
		}
	}
	return n
}

// maxDepth is like depth, but also counts expired frames that setting the clock back may have revived.
func (box *mailbox) maxDepth() int64 {
	var n int64
	for _, e := range box.entries {
		if e.stored() && (!e.expired() || box.world().e.Now().Before(e.expires)) {
			n++
		}
	}
	return n
}

// readMember mirrors a member item as it is now.
func (g *model) readMember(k table.Key) *member {
	it, ok := g.world.e.Peek(k)
	if !ok {
		return nil
	}
	a := it.Attrs
	m := &member{
		key: k, group: strings.TrimPrefix(k.Partition, groupPrefix),
		peer:      g.world.peerOfHex(strings.TrimPrefix(k.Sort, memberSort)),
		mailboxID: a["lane"].Str(), gen: a["gen"].Str(), status: a["st"].Str(), role: a["role"].Str(), pushToken: a["tok"].Str(),
		conn: gateway.Conn(a["conn"].Str()), connState: a["cs"].Num(), epoch: a["ep"].Num(),
		tail: a["tail"].Num(), storedCount: a["n"].Num(), transientCount: a["tn"].Num(), total: a["sm"].Num(),
		list: a["x.list.id"].Str(), again: a["x.again"].Kind() != 0, suspended: a["off"].Kind() != 0,
		rejected: a["x.rejected"].Kind() != 0,
	}
	if v, ok := a["seen"]; ok {
		m.seen = time.UnixMilli(v.Num()).UTC()
	}
	return m
}

// entrySeq is the number of a mailbox's entry.
func entrySeq(k table.Key) int64 {
	n, err := strconv.ParseInt(k.Sort, 16, 64)
	if err != nil {
		return -1
	}
	return n
}

// Shut notes that a front has closed a connection.
func (w *world) Shut(sock *engine.Socket) {
	k := sock.Owner.(*connection)
	if k.mailboxID == "" {
		return
	}
	at := w.e.Now()
	if m := w.model.memberOf(k.peer); sock.Denied() && m != nil && m.conn == "" {
		at = m.seen // the front reported it as gone earlier, and the relay counts from then
	} else if sock.Unclosed() && (m == nil || m.conn != sock.ID) {
		return // replaced or revoked: it has not counted since, although the front has left it open
	} else if m == nil && w.e.Leapt(namespaceTTL) {
		return // revoked by a list that was noted before the leap, and is applied only now
	}
	if gr := w.model.groups[k.peer.space.group]; gr != nil && (at.After(gr.idle) || w.e.SetBack()) {
		gr.idle = at
	}
}

// compare checks the model against the table itself.
func (g *model) compare(when string) {
	w := g.world
	for id, box := range g.mailboxes {
		items := w.e.PeekAll(mailboxPrefix+id, "")
		there := make(map[int64]bool, len(items))
		for _, it := range items {
			seq := entrySeq(it.Key)
			there[seq] = true
			if box.entries[seq] == nil {
				w.e.Violate("storage", "%s: mailbox %s has entry %d, which nobody has written or which was deleted", when, id, seq)
			}
		}
		for seq, e := range box.entries {
			if !there[seq] && !e.expired() {
				w.e.Violate(propLoss, "%s: entry %d of mailbox %s (%v) is not in the table any more", when, seq, id, e.msg)
			}
		}
	}
	for k, m := range g.members {
		now := g.readMember(k)
		if now == nil || now.mailboxID != m.mailboxID || now.conn != m.conn || now.epoch != m.epoch || now.tail != m.tail {
			w.e.Violate("storage", "%s: the table does not hold %v as it was written", when, m.peer)
		}
	}
}

func entryKey(id string, seq int64) table.Key {
	return table.Key{Partition: mailboxPrefix + id, Sort: fmt.Sprintf("%016x", seq)}
}
