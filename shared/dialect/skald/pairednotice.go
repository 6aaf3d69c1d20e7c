package skald

import (
	"context"
	"encoding/hex"
	"slices"

	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// This file decides when the agent gets a client's ClientPaired again. It must hear of every pending client, but the
// published agent resets the counters of a pairing at each ClientPaired, so a needless one does harm.

// resendPaired sends an agent that has just connected a ClientPaired for every client that awaits its decision. It
// skips those whose notice is still in the agent's mailbox, because the drain posts that.
//
// A former member that has paired again awaits no decision, since the agent's list may already include it. Its notice
// is delivered only until it has been confirmed once; see mailbox.Mailbox.NoticeOps.
func (pr *pairer) resendPaired(ctx context.Context, c *core.Conn, agent *core.Member, members []*core.Member) error {
	for _, m := range members {
		if !awaitsDecision(m) {
			continue
		}
		queued, err := pr.mail.FindNotice(ctx, agent, m.Attr(attrPaired).Num())
		if err != nil {
			return err
		}
		if queued != nil {
			continue
		}
		pub, err := hex.DecodeString(m.Key)
		if err != nil {
			continue
		}
		f, err := encode(clientPaired(pub, m.Attr(attrX25519).Raw(), skaldpb.Platform(m.Platform)))
		if err != nil {
			return err
		}
		err = pr.mail.RepeatNotice(ctx, c, m.Attr(attrPaired).Num(), f)
		if err := pr.afterPost(ctx, c, err); err != nil {
			return err
		}
	}
	return nil
}

func clientPaired(ed25519Pub, x25519Pub []byte, p skaldpb.Platform) *skaldpb.RelayFrame {
	return &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_ClientPaired{ClientPaired: &skaldpb.ClientPaired{
		ClientEd25519Pub: ed25519Pub,
		ClientX25519Pub:  x25519Pub,
		Platform:         p,
	}}}
}

// keyFilter is a Bloom filter of public keys, so that a list of any length takes one number in a connection's record.
// A false match only leaves a notice unconfirmed.
type keyFilter int64

// filterOf returns the filter of one key. Public keys are random, so two of their bytes serve as hashes.
func filterOf(key string) keyFilter {
	raw, _ := hex.DecodeString(key) // the dialect has encoded it
	return 1<<(raw[0]%63) | 1<<(raw[1]%63)
}

func (f keyFilter) mayHave(key string) bool { return f&filterOf(key) == filterOf(key) }

// confirmNewlyListed treats a list as the confirmation of a ClientPaired. A phone pairs, the agent authorises it at
// once, and then the agent loses its connection. On Lambda, only activity some seconds after a post confirms it for an
// agent without acknowledged delivery. So the notice would come again, and the published agent would reset a pairing
// that is in use.
//
// A list confirms nothing if the relay can tell that the agent may have learned the key from something else. That
// excludes a connection's first list, a member that has paired again, and the keys in listedEarly, which were listed
// before they had paired. The result is listedEarly for the next attempt to apply this list.
//
// The relay cannot always tell. The operator revokes a phone, which deletes its member but leaves its key on the agent's
// list. The phone pairs again just before the agent's next list, and looks new. That list then confirms a notice that
// the agent may not have read, and the notice is lost if the connection dies.
// docs/development/rare-races.md has this limit.
//
// It runs before the list is applied. After a crash in between the client is still pending, and is announced again.
func (cl *clientLists) confirmNewlyListed(ctx context.Context, c *core.Conn, members []*core.Member, wanted map[string]bool, listedEarly keyFilter) (keyFilter, error) {
	if !cl.deps.Distributed || c.Acknowledges() {
		return 0, nil // a pong or an acknowledgement confirms the notice at once
	}
	for _, m := range members {
		isFirstListed := hasSentList(c) && wanted[m.Key] && !listedEarly.mayHave(m.Key)
		notice := m.Attr(attrPaired).Num()
		if !awaitsDecision(m) || !isFirstListed || c.HasConfirmed(notice) {
			continue
		}
		if err := cl.mail.ConfirmNotice(ctx, c, notice); err != nil {
			return 0, err
		}
	}
	return cl.recordListedEarly(ctx, c, unpairedAmong(wanted, members), listedEarly)
}

// recordListedEarly stores with c which keys on its current list have not paired, for its next list. It returns
// them together with listedEarly, because one of them may pair before the next attempt to apply the current list.
func (cl *clientLists) recordListedEarly(ctx context.Context, c *core.Conn, unpaired, listedEarly keyFilter) (keyFilter, error) {
	if unpaired == listedEarly {
		return listedEarly, nil
	}
	_, err := cl.deps.Conns.Update(ctx, c.ID, table.Op{Set: table.Attrs{recListedEarly: table.Number(int64(unpaired))}})
	return listedEarly | unpaired, err
}

// unpairedAmong returns the filter of the keys that belong to no member.
func unpairedAmong(keys map[string]bool, members []*core.Member) (unpaired keyFilter) {
	for key := range keys {
		if !slices.ContainsFunc(members, func(m *core.Member) bool { return m.Key == key }) {
			unpaired |= filterOf(key)
		}
	}
	return unpaired
}
