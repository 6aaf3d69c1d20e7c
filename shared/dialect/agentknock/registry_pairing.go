package agentknock

import (
	"context"
	"fmt"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
	"blindpost/shared/relay/limit"
	"blindpost/shared/table"
)

// This file accepts or refuses the upgrade of a pairing. The first connection stores the pairing attempt, and later ones
// with the same id must present the same address and token.

// connectPairing accepts the connection of a new or a stored pairing attempt, or returns the refusal.
func (rg *registry) connectPairing(ctx context.Context, c *core.Conn, e gateway.ConnectEvent, r route, token []byte) (refused *refusal, err error) {
	err = rg.deps.retry(ctx, "admit the pairing attempt of connection "+string(c.ID), func() error {
		refused, err = rg.tryPairing(ctx, c, e, r, token)
		return err
	})
	return refused, err
}

// tryPairing tries once to accept a pairing connection. r.first is the device's address, and r.second is the request
// id, which also becomes the client's id. If two first connections race, one fails to store its attempt with
// table.ErrCondition, and is compared with the other's on its next try.
func (rg *registry) tryPairing(ctx context.Context, c *core.Conn, e gateway.ConnectEvent, r route, token []byte) (*refusal, error) {
	address, id := r.first, r.second
	keys, a, err := rg.store.loadAttempt(ctx, id)
	if err != nil {
		return nil, err
	}
	isNew := a == nil
	if isNew {
		var found bool
		if keys, found, err = rg.lookUpAddress(ctx, address); err != nil {
			return nil, err
		}
		if !found {
			return &refuseAddress, nil
		}
		a = &attempt{Address: address, Token: token}
	} else if a.Address != address || !sameToken(a.Token, token) {
		return &refuseConflict, nil
	}
	a.Network = networkOf(e.RemoteIP)

	client, refused, err := rg.checkPairing(ctx, keys, id, a)
	if err != nil || refused != nil {
		return refused, err
	}
	if isNew {
		if client == nil && !isFreshID(id, rg.deps.Now()) { // an existing client may come back after its attempt has expired
			return &refuseRequestID, nil
		}
		hasRoom := rg.deps.Storage.AllowNewOn(c)
		if !hasRoom {
			return &refuseRoom, nil
		}
		err := rg.saveAttempt(ctx, keys, id, a)
		if limit.IsFull(err) {
			return &refuseRoom, nil
		}
		if err != nil {
			return nil, err
		}
	}
	s := &session{Device: keys.device, Generation: keys.generation, Client: id, Pairing: a}
	return rg.registerConn(ctx, c, s, a.checkClient)
}

// checkPairing checks an attempt against its device, and against the client with its id. It returns that client, which
// is nil until the attempt's first request has created it.
func (rg *registry) checkPairing(ctx context.Context, keys deviceKeys, id string, a *attempt) (*clientRecord, *refusal, error) {
	m, err := rg.store.loadDevice(ctx, keys)
	switch {
	case err != nil:
		return nil, nil, err
	case m == nil:
		return nil, &refuseAddress, nil
	}
	if refused, err := rg.checkOperator(ctx, m); err != nil || refused != nil {
		return nil, refused, err
	}
	client, err := rg.store.loadClient(ctx, keys, id)
	if err != nil {
		return nil, nil, err
	}
	// Once the first request has created the client, only its record decides. A pairing that is under way can thus
	// reconnect although the device has turned pairing off or changed its address.
	if client != nil {
		return client, a.checkClient(client), nil
	}
	if refused := a.checkDevice(m); refused != nil {
		return nil, refused, nil
	}
	return nil, nil, rg.store.checkClientQuota(ctx, keys)
}

// checkDevice refuses an attempt that has no client yet, if the device has turned pairing off or
// has changed its address.
func (a *attempt) checkDevice(device *core.Member) *refusal {
	switch {
	case device.Attr(attrPairing).Num() == 0:
		return &refusePairing
	case device.Attr(attrAddress).Str() != a.Address:
		return &refuseAddress
	}
	return nil
}

// checkClient checks an attempt against the client that its first request has created. client is nil
// before that request.
func (a *attempt) checkClient(client *clientRecord) *refusal {
	switch {
	case client == nil:
		return nil
	case client.State == stateRevoked: // checked before the token, which a revoked client no longer has
		return &refuseInactive
	case !sameToken(client.Token, a.Token) || client.Address != a.Address:
		return &refuseConflict
	case client.State == stateSuspended:
		return &refuseInactive
	}
	return nil
}

func attemptKey(request string) table.Key {
	return table.Key{Partition: attemptPartition + request, Sort: "a"}
}

// saveAttempt stores a new attempt, on condition that none is stored for the id.
func (rg *registry) saveAttempt(ctx context.Context, keys deviceKeys, request string, a *attempt) error {
	set := keys.attrs()
	set[attemptAddress] = table.String(a.Address)
	set[attemptToken] = table.Bytes(a.Token)
	_, err := rg.deps.Table.Write(ctx, table.Op{
		Action: table.Put, Key: attemptKey(request), Conds: []table.Cond{table.IfAbsent()}, Set: set,
		Expires: rg.deps.Now().Add(rg.limits.Load().PairingTTL),
	})
	if err != nil {
		return fmt.Errorf("store a pairing attempt for device %s: %w", short(keys.device), err)
	}
	return nil
}
