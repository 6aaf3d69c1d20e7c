package agentknock

import (
	"slices"
	"testing"

	peer "blindpost/shared/client/agentknock"
	"blindpost/shared/relay/core"
)

// messageCounts is an Observer that records the results of messages, and counts drops.
type messageCounts struct {
	core.Observer
	results []core.Result
	dropped int
}

func (c *messageCounts) Message(_ core.Class, r core.Result)   { c.results = append(c.results, r) }
func (c *messageCounts) Dropped(_ core.Class, _ string, n int) { c.dropped += n }

// A message that is too large for the device's front waits for another front. It is neither delivered nor dropped.
func TestMessageTooLargeForTheFrontCountsAsQueued(t *testing.T) {
	p := newPhone(t, true)
	counts := &messageCounts{Observer: p.knock.deps.Observer}
	p.knock.deps.Observer = counts
	p.conns[p.conn].maxPost = 1
	ids := p.asks(1)
	if want := []core.Result{core.Queued}; !slices.Equal(counts.results, want) || counts.dropped != 0 {
		t.Errorf("the message counts as %v with %d drops, want %v with none", counts.results, counts.dropped, want)
	}
	p.connect()
	p.wants("through another front", peer.PushRegistration, ids[0], peer.CaughtUp)
}
