package conformance

import (
	"slices"

	wire "blindpost/shared/client/aelos"
)

// repeatFilter remembers what a peer has been told, to filter out repeats if Target.Repeats is set.
type repeatFilter struct {
	welcomed bool
	online   *bool
	listed   bool
	count    int
	tags     []string
}

// withoutRepeats removes from c what the peer already knows. It reports false if nothing new is left.
func (h *repeatFilter) withoutRepeats(c wire.Control) (wire.Control, bool) {
	switch c := c.(type) {
	case wire.Welcome:
		first := !h.welcomed
		h.welcomed = true
		return c, first
	case wire.BoatStatus:
		same := h.online != nil && *h.online == c.Online
		h.online = &c.Online
		return c, !same
	case wire.Viewers:
		return h.viewers(c)
	}
	return c, true
}

// viewers removes from c the attaches and detaches that the boat has already applied. A tag identifies
// one viewer's connection.
func (h *repeatFilter) viewers(c wire.Viewers) (wire.Control, bool) {
	known := func(tag string) bool { return slices.Contains(h.tags, tag) }
	c.Attach = slices.DeleteFunc(c.Attach, known)
	c.Detach = slices.DeleteFunc(c.Detach, func(tag string) bool { return !known(tag) })
	h.tags = slices.DeleteFunc(append(h.tags, c.Attach...), func(tag string) bool { return slices.Contains(c.Detach, tag) })
	same := h.listed && h.count == c.Count && len(c.Attach)+len(c.Detach) == 0
	h.listed = true
	h.count = c.Count
	return c, !same
}
