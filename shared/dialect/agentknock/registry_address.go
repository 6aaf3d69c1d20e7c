package agentknock

import (
	"context"
	"fmt"

	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// This file assigns addresses to devices. An address has an item of its own that names its device, and the device's member
// names the address. One transaction changes both.

func addressKey(address string) table.Key {
	return table.Key{Partition: addressPartition + address, Sort: "a"}
}

// lookUpAddress reads which device an address names, and reports false if it was never assigned or has been released. It
// does not check that the device still exists.
func (rg *registry) lookUpAddress(ctx context.Context, address string) (deviceKeys, bool, error) {
	it, ok, err := rg.deps.Find(ctx, addressKey(address), "an address")
	if err != nil || !ok {
		return deviceKeys{}, false, err
	}
	return keysFrom(it.Attrs), true, nil
}

// setAddress assigns an address to a device and releases its previous one. It also ends the pairings at other addresses
// that the device has not acked.
func (rg *registry) setAddress(ctx context.Context, m *core.Member, address string) error {
	self := keysOf(m)
	err := rg.retryDevice(ctx, "set the address", m, func(m *core.Member) error {
		before := m.Attr(attrAddress).Str()
		holder, taken, err := rg.lookUpAddress(ctx, address)
		if err != nil {
			return err
		}
		if taken && holder == self && before == address {
			return nil
		}
		// Two devices may ask for a free address at once. The write requires its item as it was read, so only one gets it.
		conds := []table.Cond{table.IfAbsent()}
		if taken {
			if err := rg.checkHolder(ctx, holder, self); err != nil {
				return err
			}
			conds = holder.ifStored()
		}
		change := core.MemberChange{Attrs: map[string]table.Value{attrAddress: table.String(address)}}
		// The write requires that the device's address is unchanged. If two changes race, the loser
		// reads again and releases the address that the winner has set.
		unchanged := append(m.IfUnchanged(), ifAttr(m, attrAddress))
		ops := []table.Op{
			{Action: table.Put, Key: addressKey(address), Set: self.attrs(), Conds: conds},
			core.UpdateOp(m.Group, m.Key, change, unchanged...),
		}
		if before != "" && before != address {
			ops = append(ops, table.Op{Action: table.Delete, Key: addressKey(before)})
		}
		if err := rg.deps.Table.Transact(ctx, ops); err != nil {
			return fmt.Errorf("set the address of device %s: %w", short(self.device), err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return rg.exchanges.endUnackedPairings(ctx, self, address) // also on a repeat, since an earlier handler may have died here
}

// checkHolder returns errAddressTaken if the holder of an address is another device that still exists.
func (rg *registry) checkHolder(ctx context.Context, holder, self deviceKeys) error {
	if holder == self {
		return nil
	}
	other, err := rg.store.loadDevice(ctx, holder)
	if err == nil && other != nil {
		return errAddressTaken
	}
	return err
}
