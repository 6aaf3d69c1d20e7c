package skald

import (
	"context"
	"encoding/hex"
	"slices"

	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
	"blindpost/shared/relay/wake"
	"blindpost/shared/table"
)

// This file tells an agent whether its clients can be reached, by a connection or a push. The agent can ask for the
// states of all, and gets a report on one after each push. docs/spec/skald-extension.md specifies both.

// wantsClientStates reports whether an Auth asks for this extension, and may have it.
func wantsClientStates(a *skaldpb.Auth) bool {
	return a.GetClientStates() && a.GetAcks() && a.GetAgent() != nil
}

// askForReports returns the change that subscribes a joining agent to push reports. It stores the
// epoch of the new connection, so the subscription ends with that connection, even if the next join
// is handled by a release that does not know the attribute.
func askForReports(agent *core.Member, a *skaldpb.Auth) core.MemberChange {
	if !wantsClientStates(a) {
		return core.MemberChange{}
	}
	return core.MemberChange{Attrs: map[string]table.Value{attrReports: table.Number(agent.Epoch + 1)}}
}

// wantsReports reports whether the agent's current connection has subscribed to push reports.
func wantsReports(agent *core.Member) bool { return agent.Attr(attrReports).Num() == agent.Epoch }

// clientStates answers with the state of every authorised client.
func (d *Dialect) clientStates(ctx context.Context, c *core.Conn) (outcome, error) {
	if c.Role != roleAgent {
		return failure(codeBadRequest, "only the agent may send this frame"), nil
	}
	members, err := d.deps.Members.ListAll(ctx, c.Group)
	if err != nil {
		return outcome{}, err
	}
	i := slices.IndexFunc(members, func(m *core.Member) bool { return m.MailboxID == c.MailboxID() })
	if i < 0 {
		return outcome{senderRemoved: true}, nil
	}
	states := &skaldpb.ClientStates{NowMs: uint64(d.deps.Now().UnixMilli())}
	for _, m := range members {
		if !isAuthorised(members[i], m) {
			continue
		}
		online, err := d.deps.Waker.Reachable(ctx, m)
		if err != nil {
			return outcome{}, err
		}
		states.Clients = append(states.Clients, d.clientState(m, online, d.deps.Waker.Status(m)))
	}
	return outcome{answer: &skaldpb.RelayFrame{ClientStates: states}}, nil
}

// ReportPush is core.Features.ReportPush. The report bypasses the agent's mailbox, so it goes only to
// an open connection: one that still drains may not have got its AuthOk.
func (d *Dialect) ReportPush(ctx context.Context, m *core.Member, online bool, s core.PushStatus) error {
	if m.Role != roleClient {
		return nil
	}
	agent, err := d.agentToReportTo(ctx, m)
	if err != nil || agent == nil {
		return err
	}
	if !agent.Open() || !wantsReports(agent) || !isAuthorised(agent, m) {
		return nil
	}
	f, err := encode(&skaldpb.RelayFrame{ClientStates: &skaldpb.ClientStates{
		Clients: []*skaldpb.ClientState{d.clientState(m, online, s)}, NowMs: uint64(d.deps.Now().UnixMilli()), AfterPush: true,
	}})
	if err == nil {
		_, err = d.deps.Front.Post(ctx, agent.Conn, gateway.Message{Data: f.Data, Droppable: true})
	}
	return err
}

// agentToReportTo reads the agent of a client as cheaply as the runtime allows, because it follows each push. One
// process has a cache of members. On Lambda one query can read a small namespace.
func (d *Dialect) agentToReportTo(ctx context.Context, client *core.Member) (*core.Member, error) {
	if !d.deps.Distributed {
		return d.deps.Members.CachedRoot(ctx, client.Group)
	}
	agent, _, err := d.agentAndClient(ctx, client.Group, client.Key)
	return agent, err
}

// clientState returns what the agent is told of one client.
func (d *Dialect) clientState(m *core.Member, online bool, s core.PushStatus) *skaldpb.ClientState {
	key, _ := hex.DecodeString(m.Key) // the dialect has encoded it
	contact := m.Seen
	if isConnected := m.Conn != ""; isConnected {
		contact = d.deps.Now()
	}
	state := &skaldpb.ClientState{Key: key, Online: online, LastContactMs: uint64(contact.UnixMilli()), Push: pushStates[s.State], Reason: s.Reason}
	state.Reached = wake.Reached(m)
	if !s.FailedAt.IsZero() {
		state.FailedAtMs = uint64(s.FailedAt.UnixMilli())
	}
	return state
}

// pushStates maps stored push states to wire values. It covers every byte value, so a state written
// by a later release maps to "unspecified".
var pushStates = [256]skaldpb.PushState{
	core.PushReady:      skaldpb.PushState_PUSH_STATE_READY,
	core.PushNoToken:    skaldpb.PushState_PUSH_STATE_NO_TOKEN,
	core.PushNoProvider: skaldpb.PushState_PUSH_STATE_NO_PROVIDER,
	core.PushGone:       skaldpb.PushState_PUSH_STATE_GONE,
	core.PushFailing:    skaldpb.PushState_PUSH_STATE_FAILING,
}
