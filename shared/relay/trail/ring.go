package trail

import (
	"hash/maphash"
	"strings"
	"sync"
	"time"
)

// ring is a ring buffer that grows to its size. It refers to no memory that a handler has allocated.
type ring struct {
	// Set once.
	seed maphash.Seed
	size int

	mu    sync.Mutex
	slots []slot
	next  int
	since int64 // no entry after this time is missing, in Unix milliseconds
}

type slot struct {
	at, seq         int64
	group           uint64
	from, to, id    shortID
	what, why, kind string
	bytes, count    int32
}

// shortID is an id as core.Short cuts it.
type shortID [8]byte

func shortOf(id string) (s shortID) {
	copy(s[:], id)
	return s
}

func (s shortID) String() string { return strings.TrimRight(string(s[:]), "\x00") }

func newRing(size int, now time.Time) *ring {
	return &ring{seed: maphash.MakeSeed(), size: size, since: now.UnixMilli()}
}

func (r *ring) add(e Entry, now time.Time) {
	s := slot{
		at: now.UnixMilli(), seq: e.Seq, group: maphash.String(r.seed, e.Group),
		from: shortOf(e.From), to: shortOf(e.To), id: shortOf(e.ID),
		what: e.What, why: e.Why, kind: e.Kind, bytes: int32(e.Bytes), count: int32(e.Count),
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.slots) < r.size {
		r.slots = append(r.slots, s)
		return
	}
	r.since = r.slots[r.next].at
	r.slots[r.next] = s
	r.next = (r.next + 1) % len(r.slots)
}

func (r *ring) entries(group string, from time.Time) (all []Entry, since time.Time) {
	hash := maphash.String(r.seed, group)
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range r.slots {
		if s := &r.slots[(r.next+i)%len(r.slots)]; s.group == hash && s.at >= from.UnixMilli() {
			all = append(all, Entry{
				At: time.UnixMilli(s.at), Group: group, From: s.from.String(), To: s.to.String(), What: s.what, Why: s.why,
				Seq: s.seq, Kind: s.kind, ID: s.id.String(), Bytes: int(s.bytes), Count: int(s.count),
			})
		}
	}
	return all, time.UnixMilli(max(from.UnixMilli(), r.since))
}
