package limit

import (
	"hash/maphash"
	"log/slog"
	"net/netip"
	"strings"
	"sync"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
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
	log      *slog.Logger
	seed     maphash.Seed
	capacity func() (used, usable int64) // nil until Measure

	mu sync.Mutex
	// held counts the bytes of each group, keyed by the hash of ownerOf. It contains no pointers,
	// so the garbage collector does not scan it.
	held    map[uint64]int64
	origins map[uint64]*origin // of the groups in held whose origin is known
	from    map[netip.Prefix]*origin
	warned  bool // "nearly full" has been logged
}

// groupUsage is the storage that a group uses, and the address that created the group.
type groupUsage struct {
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
	// nearlyFull is the usage, in tenths, from which nothing new is accepted.
	nearlyFull = 8
	// rearmBelow is the usage, in tenths, below which the warning is re-armed.
	rearmBelow = 7
	// A group may use the free space divided by share, or by shareEstablished once it is established.
	share            = 4
	shareEstablished = 2
)

// NewSpace returns a Space. The caller reports every change with Account, and the capacity with Measure.
func NewSpace(log *slog.Logger) *Space {
	return &Space{
		log: log, seed: maphash.MakeSeed(),
		held: map[uint64]int64{}, origins: map[uint64]*origin{}, from: map[netip.Prefix]*origin{},
	}
}

// Measure sets the function that reports the capacity. It is called before the first event.
func (s *Space) Measure(room func() (used, usable int64)) { s.capacity = room }

// ownerMark separates the id of a mailbox from the name of its owner.
const ownerMark = "~"

// MailboxIDSuffix returns the suffix for the ids of a group's mailboxes, so that their items are charged
// to the group.
func MailboxIDSuffix(group string) string { return ownerMark + ownerOf(core.GroupPrefix+group) }

// maxOwner is the length of the prefix that identifies a group: a ULID, or 104 bits of a key.
const maxOwner = 26

// ownerOf returns the group to which a partition's items are charged, or "" if there is none. The
// partitions of groups and devices name it in their second part, and those of mailboxes at their end.
func ownerOf(partition string) string {
	if _, owner, ok := strings.Cut(partition, ownerMark); ok {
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
	h := groupUsage{s.held[id] + delta, s.origins[id]}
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
		h.from.groups--
		if h.from.groups == 0 {
			delete(s.from, h.from.at)
		}
	}
}

// addressOf returns the prefix that counts as one client: an IPv6 site, or an IPv4 address.
func addressOf(ip netip.Addr) netip.Prefix {
	if site := gateway.Site(ip); site.IsValid() {
		return site
	}
	return gateway.Subscriber(ip)
}

// free returns the remaining and the total space. ok is false if the table has no size limit.
func (s *Space) free() (free, usable int64, ok bool) {
	if s == nil || s.capacity == nil {
		return 0, 0, false
	}
	used, usable := s.capacity()
	return max(usable-used, 0), usable, usable > 0
}

// allowNew reports whether the address at may create something new. It logs a warning when the table becomes
// nearly full.
func (s *Space) allowNew(at netip.Prefix) bool {
	free, usable, ok := s.free()
	if !ok {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	near := (usable-free)*10 >= usable*nearlyFull
	if near && !s.warned {
		s.log.Warn("the database is nearly full: no new namespace, device or pairing is accepted. Raise database-max, or give it a larger disk",
			"used", usable-free, "usable", usable)
	}
	s.warned = near || (s.warned && (usable-free)*10 >= usable*rearmBelow)
	from := s.from[at]
	return !near && (from == nil || from.bytes < free/share)
}

func (s *Space) setOrigin(group string, at netip.Prefix) {
	if s == nil {
		return
	}
	id := s.hash(core.GroupPrefix + group)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.setOriginLocked(id, at)
}

// setOriginLocked records at as the group's origin unless one is known already, and returns the
// group's usage.
func (s *Space) setOriginLocked(id uint64, at netip.Prefix) groupUsage {
	h := groupUsage{s.held[id], s.origins[id]}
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
