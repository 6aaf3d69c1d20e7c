package relay

import (
	"hash/maphash"
	"strconv"
	"strings"
	"sync"
	"time"
)

// What can happen to a stored message.
const (
	TrailAccepted  = "accepted"
	TrailRefused   = "refused"
	TrailPosted    = "posted"
	TrailNotPosted = "not posted" // the post before has failed
	TrailConfirmed = "confirmed"
	TrailPushed    = "pushed"
	TrailExpired   = "expired"
	TrailDropped   = "dropped"
)

// Trace is one entry of the trail. What, Why and Kind are words of fixed sets.
type Trace struct {
	At              time.Time
	Group, From, To string
	What            string
	// Why is the rule of a drop or a refusal, or the answer to a push or a post.
	Why string
	// A message is named by its number in the mailbox, or by its kind and a short id.
	Seq      int64
	Kind, ID string
	Bytes    int
	// Count is the number of messages, if the entry names none.
	Count int
}

// Message names the message; "" if the entry is about no single one.
func (t Trace) Message() string {
	if t.Seq != 0 {
		return strconv.FormatInt(t.Seq, 10)
	}
	return strings.TrimSpace(t.Kind + " " + t.ID)
}

// trail is a ring that grows to its size. It holds nothing that a handler has allocated.
type trail struct {
	seed  maphash.Seed
	mu    sync.Mutex
	ring  []keptTrace
	size  int
	next  int
	since int64 // nothing after this time is missing, in Unix milliseconds
}

type keptTrace struct {
	at, seq         int64
	group           uint64
	from, to, id    shortID
	what, why, kind string
	bytes, count    int32
}

// shortID is an id as Short cuts it.
type shortID [8]byte

func shortOf(id string) (s shortID) {
	copy(s[:], id)
	return s
}

func (s shortID) String() string { return strings.TrimRight(string(s[:]), "\x00") }

func (l *trail) add(t Trace, now time.Time) {
	k := keptTrace{
		at: now.UnixMilli(), seq: t.Seq, group: maphash.String(l.seed, t.Group),
		from: shortOf(t.From), to: shortOf(t.To), id: shortOf(t.ID),
		what: t.What, why: t.Why, kind: t.Kind, bytes: int32(t.Bytes), count: int32(t.Count),
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.ring) < l.size {
		l.ring = append(l.ring, k)
		return
	}
	l.since = l.ring[l.next].at
	l.ring[l.next], l.next = k, (l.next+1)%len(l.ring)
}

// newTrail makes a trail of so many entries; nil for 0. One that is logged needs no ring.
func newTrail(entries int64, logged bool, now func() time.Time) *trail {
	switch {
	case entries == 0:
		return nil
	case logged:
		return &trail{}
	}
	return &trail{seed: maphash.MakeSeed(), size: int(entries), since: now().UnixMilli()}
}
