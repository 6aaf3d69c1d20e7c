package agentknock

import (
	"context"
	"fmt"
	"slices"

	"blindpost/shared/base/sometimes"
	"blindpost/shared/internal/core"
	"blindpost/shared/table"
)

// transitions are the changes of a client's state that a device may ask for. A device asks
// again for the state that the client has if the answer was lost. A client that is pending was
// never asked to be.
var transitions = map[string][]string{
	statePending:   {stateActive, stateRevoked},
	stateActive:    {stateActive, stateSuspended, stateRevoked},
	stateSuspended: {stateSuspended, stateActive, stateRevoked},
	stateRevoked:   {stateRevoked},
}

// setClientState changes a client's state, and reports false if the transition is not allowed. id and
// epoch are those of the device's frame, if any.
func (rg *registry) setClientState(ctx context.Context, h deviceKeys, client, state, id string, epoch int64) (bool, error) {
	ok, err := rg.writeState(ctx, h, client, state, id, epoch)
	if err != nil || !ok {
		return false, err
	}
	rg.core.LogState(ctx, h.group(), client, state)
	if state == stateRevoked {
		if _, err := rg.exchanges.endExchanges(ctx, h, client); err != nil {
			return false, err
		}
	}
	return true, rg.sockets.evict(ctx, jobBody{Device: h.device, Generation: h.generation, Client: client}, state)
}

// writeState stores a client's state. It reports false if the transition is not allowed, and true for a
// redelivered frame. An older connection can only revoke what a newer one has set: any other change
// returns core.ErrReplaced.
func (rg *registry) writeState(ctx context.Context, h deviceKeys, id, state, frameID string, epoch int64) (allowed bool, err error) {
	err = rg.core.retry(ctx, "set the state of a client of device "+short(h.device), func() error {
		client, err := rg.store.loadClient(ctx, h, id)
		if err != nil || client == nil {
			return err
		}
		if epoch < client.Epoch && state != stateRevoked {
			return core.ErrReplaced
		}
		if frameID != "" && sometimes.True(client.Changed == frameID, "agentknock: an earlier run changed the client") {
			allowed = client.State == state
			return nil
		}
		if !slices.Contains(transitions[client.State], state) {
			return nil
		}
		if client.State == statePending && state == stateActive {
			if err := rg.store.checkClientQuota(ctx, h); err != nil {
				return err
			}
		}
		op := table.Op{
			Action: table.Update, Key: h.clientKey(id),
			Conds:       []table.Cond{client.ifState()},
			Set:         table.Attrs{clientState: table.String(state), clientChanged: table.String(frameID)},
			KeepForever: true,
		}
		sameEpoch := table.IfNone(clientEpoch)
		if client.Epoch != 0 {
			sameEpoch = table.IfEqual(clientEpoch, table.Number(client.Epoch))
		}
		if op.Conds = append(op.Conds, sameEpoch); epoch > client.Epoch {
			op.Set[clientEpoch] = table.Number(epoch)
		}
		if state == stateRevoked {
			op.Remove = []string{clientToken}
		}
		if _, err := rg.core.Table.Write(ctx, op); err != nil {
			return fmt.Errorf("set the state of a client of device %s: %w", short(h.device), err)
		}
		allowed = true
		return nil
	})
	return allowed, err
}
