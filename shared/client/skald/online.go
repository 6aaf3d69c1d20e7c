package skald

import (
	"context"
	"slices"
)

// OnlineClients asks the relay which clients are connected. [Agent.Presence] counts as a message, so the relay refuses it
// while held messages use up the limit per minute. OnlineClients gets its answer then too, if [Agent.ReportsPushes] is
// true. It may then leave out a client whose acknowledgement is overdue.
func (a *Agent) OnlineClients(ctx context.Context) ([]PublicKey, error) {
	if !a.ReportsPushes() {
		return a.presentClients(ctx)
	}
	report, err := transport{a}.Query(ctx)
	if err != nil {
		return nil, err
	}
	var online []PublicKey
	isAnyOverdue := false
	for _, client := range report.Phones {
		if client.Online {
			online = append(online, client.Key)
		} else if !client.LastContact.Before(report.Clock) { // it has a connection, or has left this very moment
			isAnyOverdue = true
		}
	}
	// A phone in a tunnel misses an acknowledgement, and the report calls it offline. It comes out with the same
	// connection, so no PresenceChange would say that it is back. Presence counts such a phone.
	if isAnyOverdue {
		if present, err := a.presentClients(ctx); err == nil {
			return present, nil
		}
	}
	return online, nil
}

// presentClients is Presence without the agent itself.
func (a *Agent) presentClients(ctx context.Context) ([]PublicKey, error) {
	members, err := a.Presence(ctx)
	return slices.DeleteFunc(members, func(key PublicKey) bool { return key == a.id.PublicKey() }), err
}
