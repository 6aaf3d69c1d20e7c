package skald

import (
	"context"
	"encoding/hex"
	"slices"

	"blindpost/shared/internal/core"
	"blindpost/shared/table"
)

// On Lambda, only activity some seconds after a post confirms it for an agent without acknowledged delivery. An agent
// that authorises a phone at once would therefore get its ClientPaired again after a lost connection, and the
// published agent would reset that pairing. So a list confirms the notice of a key that the agent can have learned
// from nothing else.

// keyFilter is a Bloom filter of public keys, so that a list of any length takes one number in a connection's record.
// A false match only leaves a notice unconfirmed.
type keyFilter int64

func filterOf(key string) keyFilter {
	raw, _ := hex.DecodeString(key) // the dialect has encoded it
	return 1<<(raw[0]%63) | 1<<(raw[1]%63)
}

func (f keyFilter) mayHave(key string) bool { return f&filterOf(key) == filterOf(key) }

// confirmAdmitted confirms the ClientPaired of each new client that a list is the first to name. That excludes a
// connection's first list, a client that has paired again, and the keys in listedEarly, which were listed before they
// had paired. It returns listedEarly for the next attempt to apply this list.
//
// It runs before the list is applied. After a crash in between the client is still pending, and is announced again.
func (cl *clientLists) confirmAdmitted(ctx context.Context, c *core.Conn, members []*core.Member, wanted map[string]bool, listedEarly keyFilter) (keyFilter, error) {
	if !cl.deps.Distributed || c.Acknowledges() {
		return 0, nil
	}
	for _, m := range members {
		isFirstListed := c.Marked && wanted[m.Key] && !listedEarly.mayHave(m.Key)
		notice := m.Attr(attrPaired).Num()
		if !awaitsDecision(m) || !isFirstListed || c.HasConfirmed(notice) {
			continue
		}
		if err := cl.mail.ConfirmNotice(ctx, c, notice); err != nil {
			return 0, err
		}
	}
	unpaired := unpairedAmong(wanted, members)
	if unpaired == listedEarly {
		return listedEarly, nil
	}
	_, err := cl.deps.Conns.Update(ctx, c.ID, table.Op{Set: table.Attrs{recListedEarly: table.Number(int64(unpaired))}})
	return listedEarly | unpaired, err
}

func unpairedAmong(keys map[string]bool, members []*core.Member) (unpaired keyFilter) {
	for key := range keys {
		if !slices.ContainsFunc(members, func(m *core.Member) bool { return m.Key == key }) {
			unpaired |= filterOf(key)
		}
	}
	return unpaired
}
