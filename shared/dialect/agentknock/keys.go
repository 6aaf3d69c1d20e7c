package agentknock

import (
	"fmt"
	"strconv"
	"strings"

	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// This file builds the table keys of a device's items. The package comment shows their layout.

// Prefixes of the partitions of the dialect.
const (
	devicePartition  = "ak/"  // one generation of a device
	addressPartition = "aka/" // the device at an address
	attemptPartition = "akp/" // a pairing attempt
	// SocketPartition is the prefix of the partitions that list the connections of
	// clients. They may live in a table that forgets them on restart, when the
	// connections are gone too.
	SocketPartition = "aks/"
)

// deviceKeys says where the data of one generation of a device is stored. A device that is deleted and
// claimed again gets a new generation, so it never sees the old data.
type deviceKeys struct {
	device     string
	generation string
}

// keysOf returns the keys of the device whose member is m.
func keysOf(m *core.Member) deviceKeys { return deviceKeys{deviceOf(m.Group), m.Generation} }

func (keys deviceKeys) partition() string {
	return devicePartition + keys.device + "/" + keys.generation
}
func (keys deviceKeys) group() string { return groupOf(keys.device) }

func (keys deviceKeys) key(sort string) table.Key {
	return table.Key{Partition: keys.partition(), Sort: sort}
}

// The sort keys in a device's partition. All but the first are prefixes.
const (
	countersSort = "n"
	clientSort   = "c/"
	exchangeSort = "e/"
	openSort     = "o/"
	payloadSort  = "p/"
)

func (keys deviceKeys) clientKey(client string) table.Key { return keys.key(clientSort + client) }
func (keys deviceKeys) exchangeKey(id string) table.Key   { return keys.key(exchangeSort + id) }
func (keys deviceKeys) openKey(seq int64) table.Key       { return keys.key(openSort + seqSort(seq)) }

// seqSort formats a sequence number with a fixed width, so that the index sorts by it.
func seqSort(seq int64) string { return fmt.Sprintf("%016x", seq) }

// seqOf returns the number in the sort key of an index entry, or 0 if it has none.
func seqOf(sort string) int64 {
	seq, err := strconv.ParseInt(strings.TrimPrefix(sort, openSort), 16, 64)
	if err != nil {
		return 0
	}
	return seq
}

func (keys deviceKeys) payloadKey(id string, k kind) table.Key {
	return keys.key(payloadSort + id + "/" + string(k))
}

// attrs returns the attributes by which an address or a pairing attempt refers to this device. keysFrom reads them.
func (keys deviceKeys) attrs() table.Attrs {
	return table.Attrs{attrDevice: table.String(keys.device), attrGeneration: table.String(keys.generation)}
}

// ifStored returns the conditions that an item refers to this device and generation.
func (keys deviceKeys) ifStored() []table.Cond {
	return []table.Cond{
		table.IfEqual(attrDevice, table.String(keys.device)), table.IfEqual(attrGeneration, table.String(keys.generation)),
	}
}

func keysFrom(a table.Attrs) deviceKeys {
	return deviceKeys{a[attrDevice].Str(), a[attrGeneration].Str()}
}
