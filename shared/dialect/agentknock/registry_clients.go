package agentknock

import (
	"context"
	"fmt"
	"slices"

	"blindpost/internal/util/sometimes"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// This file changes the state of a client, when its device or the operator asks for that.

// transitions are the changes of a client's state that a device may ask for. Asking for the current
// state is allowed, because a device repeats a request whose answer was lost. The exception is
// pending, which a device never asks for.
var transitions = map[string][]string{
	statePending:   {stateActive, stateRevoked},
	stateActive:    {stateActive, stateSuspended, stateRevoked},
	stateSuspended: {stateSuspended, stateActive, stateRevoked},
	stateRevoked:   {stateRevoked},
}

// A change that the operator makes has no frame and no connection.
const (
	operatorFrameID = ""
	operatorEpoch   = 0
)

// setClientState changes a client's state, ends the exchanges of a revoked client, and closes the connections of one
// that may no longer connect. It reports false if the client is unknown or the transition is not allowed. frameID
// identifies the device's frame, and epoch is that of its connection.
func (rg *registry) setClientState(ctx context.Context, keys deviceKeys, client, state, frameID string, epoch int64) (bool, error) {
	ok, wasPending, err := rg.writeState(ctx, keys, client, state, frameID, epoch)
	if err != nil || !ok {
		return false, err
	}
	switch {
	case state == stateRevoked:
		rg.deps.LogRevoked(ctx, keys.group(), client)
		if _, err := rg.exchanges.endExchanges(ctx, keys, client); err != nil {
			return false, err
		}
	case wasPending:
		rg.deps.LogPaired(ctx, keys.group(), client, state)
	default:
		rg.deps.LogState(ctx, keys.group(), client, state)
	}
	return true, rg.sockets.evict(ctx, jobBody{Device: keys.device, Generation: keys.generation, Client: client}, state)
}

// writeState stores a client's state. It reports false if the client is unknown or the transition is not allowed. The error
// is core.ErrReplaced if a newer connection of the device has set the state.
func (rg *registry) writeState(ctx context.Context, keys deviceKeys, id, state, frameID string, epoch int64) (allowed, wasPending bool, err error) {
	err = rg.deps.retry(ctx, "set the state of a client of device "+short(keys.device), func() error {
		client, err := rg.store.loadClient(ctx, keys, id)
		if err != nil || client == nil {
			return err
		}
		// A device suspends a client, but the frame is delayed. It reconnects and activates the client, and the delayed
		// frame would suspend it again. A revocation is applied however late it comes, because it is final.
		if epoch < client.Epoch && state != stateRevoked {
			return core.ErrReplaced
		}
		if frameID != "" && sometimes.True(client.Changed == frameID, "agentknock: an earlier run changed the client") {
			// An earlier run of this frame has written the state, and may have died before it closed the connections.
			allowed = client.State == state
			return nil
		}
		if !slices.Contains(transitions[client.State], state) {
			return nil
		}
		wasPending = client.State == statePending
		if wasPending && state == stateActive {
			if err := rg.store.checkClientQuota(ctx, keys); err != nil {
				return err
			}
		}
		if _, err := rg.deps.Table.Write(ctx, client.stateOp(keys, state, frameID, epoch)); err != nil {
			return fmt.Errorf("set the state of a client of device %s: %w", short(keys.device), err)
		}
		allowed = true
		return nil
	})
	return allowed, wasPending, err
}

// stateOp returns the write of a client's new state, on condition that its state and epoch are as they were read. The
// record of a pending client stops expiring with it, and that of a revoked one loses its token.
func (c *clientRecord) stateOp(keys deviceKeys, state, frameID string, epoch int64) table.Op {
	// The state alone would not do: a newer connection may have set the same state again, and a late frame must see that.
	sameEpoch := table.IfNone(clientEpoch)
	if c.Epoch != 0 {
		sameEpoch = table.IfEqual(clientEpoch, table.Number(c.Epoch))
	}
	op := table.Op{
		Action: table.Update, Key: keys.clientKey(c.ID),
		Conds:       []table.Cond{c.ifState(), sameEpoch},
		Set:         table.Attrs{clientState: table.String(state), clientChanged: table.String(frameID)},
		KeepForever: true,
	}
	if epoch > c.Epoch {
		op.Set[clientEpoch] = table.Number(epoch)
	}
	if state == stateRevoked {
		op.Remove = []string{clientToken}
	}
	return op
}
