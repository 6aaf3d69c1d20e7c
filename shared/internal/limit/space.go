package limit

import (
	"hash/maphash"
	"log/slog"
	"net/netip"
	"strings"
	"sync"

	"blindpost/shared/gateway"
	"blindpost/shared/internal/core"
)

// Space tracks who uses the capacity of a table with a maximum size. As it fills, the largest users
// are refused first:
//
//   - A group may use a quarter of the free space, or half once it is a day old and its root has
//     connected twice. Free space shrinks as others store, so large groups are refused before small
//     ones.
//   - All groups that one IP address has created count together in the same way. (The creator is
//     known in memory only. After a restart it is whoever makes the group grow first.)
//   - From four fifths on, no new group, claim or pairing is accepted.
type Space struct {
	log  *slog.Logger
	seed maphash.Seed
	room func() (used, usable int64) // nil until Measure

	mu sync.Mutex
	// held has the bytes of each group, by the hash of what ownerOf names. It has no pointers, so
	// the collector does not read it.
	held    map[uint64]int64
	origins map[uint64]*origin // of the groups in held whose origin is known
	from    map[netip.Prefix]*origin
	near    bool // "nearly full" has been logged
}

// holding is what a group holds.
type holding struct {
	bytes int64
	from  *origin // nil: not known
}

// origin is an address that has created groups.
type origin struct {
	at     netip.Prefix
	bytes  int64
	groups int
}

const (
	// From nearlyFull tenths on nothing new is accepted. Below calm the warning is re-armed.
	nearlyFull, calm = 8, 7
	// share and shareEstablished divide the free space into what a group may use.
	share, shareEstablished = 4, 2
)

// NewSpace makes a Space that learns of all changes by Account, and of the capacity by Measure.
func NewSpace(log *slog.Logger) *Space {
	return &Space{
		log: log, seed: maphash.MakeSeed(),
		held: map[uint64]int64{}, origins: map[uint64]*origin{}, from: map[netip.Prefix]*origin{},
	}
}

// Measure sets the function that reports the capacity. It is called before the first event.
func (s *Space) Measure(room func() (used, usable int64)) { s.room = room }

// laneMark separates the id of a lane from the name of its owner.
const laneMark = "~"

// LaneSuffix ends the names of a group's lanes, so that their items count for the group.
func LaneSuffix(group string) string { return laneMark + ownerOf(core.GroupPrefix+group) }

// maxOwner is how much of the name of a group stands for it: a ULID, or 104 bits of a key.
const maxOwner = 26

// ownerOf names the group that the items of a partition count for; "" if there is none. The
// partitions of groups and of devices name them in their second part, and lanes at their end.
func ownerOf(partition string) string {
	if _, owner, ok := strings.Cut(partition, laneMark); ok {
		return owner
	}
	kind, name, _ := strings.Cut(partition, "/")
	if kind+"/" == core.GroupPrefix {
		_, name, _ = strings.Cut(name, "/")
	}
	name, _, _ = strings.Cut(name, "/")
	return name[:min(len(name), maxOwner)]
}

func (s *Space) hash(partition string) uint64 { return maphash.String(s.seed, ownerOf(partition)) }

// Account notes that the items of a partition have grown.
func (s *Space) Account(partition string, delta int64) {
	id := s.hash(partition)
	s.mu.Lock()
	defer s.mu.Unlock()
	h := holding{s.held[id] + delta, s.origins[id]}
	if h.from != nil {
		h.from.bytes += delta
	}
	if h.bytes > 0 {
		s.held[id] = h.bytes
		return
	}
	delete(s.held, id)
	delete(s.origins, id)
	if h.from != nil {
		h.from.bytes -= h.bytes
		if h.from.groups--; h.from.groups == 0 {
			delete(s.from, h.from.at)
		}
	}
}

// addressOf is the part of an address that counts as one: an IPv6 site, or an IPv4 address.
func addressOf(ip netip.Addr) netip.Prefix {
	if site := gateway.Site(ip); site.IsValid() {
		return site
	}
	return gateway.Subscriber(ip)
}

// free is the space that is left; ok is false where nothing is bounded.
func (s *Space) free() (free, usable int64, ok bool) {
	if s == nil || s.room == nil {
		return 0, 0, false
	}
	used, usable := s.room()
	return max(usable-used, 0), usable, usable > 0
}

func (s *Space) newFrom(at netip.Prefix) bool {
	free, usable, ok := s.free()
	if !ok {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	near := (usable-free)*10 >= usable*nearlyFull
	if near && !s.near {
		s.log.Warn("the database is nearly full: no new namespace, device or pairing is accepted. Raise database-max, or give it a larger disk",
			"used", usable-free, "usable", usable)
	}
	s.near = near || s.near && (usable-free)*10 >= usable*calm
	from := s.from[at]
	return !near && (from == nil || from.bytes < free/share)
}

func (s *Space) began(group string, at netip.Prefix) {
	if s == nil {
		return
	}
	id := s.hash(core.GroupPrefix + group)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.beganLocked(id, at)
}

// beganLocked returns what a group holds, and makes its origin known if it was not.
func (s *Space) beganLocked(id uint64, at netip.Prefix) holding {
	h := holding{s.held[id], s.origins[id]}
	if h.from != nil || h.bytes == 0 || !at.IsValid() {
		return h
	}
	h.from = s.from[at]
	if h.from == nil {
		h.from = &origin{at: at}
		s.from[at] = h.from
	}
	h.from.groups++
	h.from.bytes += h.bytes
	s.origins[id] = h.from
	return h
}
