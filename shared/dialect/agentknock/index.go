package agentknock

import (
	"time"

	"blindpost/shared/table"
)

// Each live exchange has a small entry in its device's index, whose sort key is its place in the order of acceptance. One
// query of the index tells a flush what waits for the device, and a recount what is stored, without reading any exchange.

// openAttrs returns the attributes of a live exchange's index entry.
func (x *exchangeRecord) openAttrs() table.Attrs {
	a := sparse{}
	a.text(openID, x.ID)
	a.text(openClient, x.Client)
	a.number(openBytes, x.bytes())
	a.time(openDeadline, x.Deadline)
	a.text(openAddress, x.Address)
	a.text(openNetwork, x.Network)
	a.flag(string(request), x.Request == Accepted)
	a.flag(string(completion), x.Completion == Accepted)
	a.flag(openBehind, x.Behind)
	return table.Attrs(a)
}

// indexEntry is an item of the index. It repeats the fields of its exchange's record that those readers need.
type indexEntry struct {
	sort, id, client    string
	address, network    string
	bytes               int64
	request, completion bool // whether that message waits for the device
	behind              bool // see exchangeRecord.Behind
	// deadline is that of the exchange. The item stays up to a second longer.
	deadline time.Time
}

func indexEntryFrom(it table.Item) indexEntry {
	a := it.Attrs
	deadline := it.Expires
	if v, ok := a[openDeadline]; ok {
		deadline = timeFrom(v)
	}
	return indexEntry{
		sort: it.Key.Sort, id: a[openID].Str(), client: a[openClient].Str(), bytes: a[openBytes].Num(),
		address: a[openAddress].Str(), network: a[openNetwork].Str(), deadline: deadline,
		request: a[string(request)].Num() == 1, completion: a[string(completion)].Num() == 1, behind: a[openBehind].Num() == 1,
	}
}

// isPairing reports whether the exchange is that of an initial pairing.
func (e indexEntry) isPairing() bool { return e.address != "" }

// live reports whether the exchange has not expired.
func (e indexEntry) live(now time.Time) bool { return now.Before(e.deadline) }

// seq is the place of the exchange in the order of acceptance.
func (e indexEntry) seq() int64 { return seqOf(e.sort) }

// kinds returns the kinds of the messages that wait for the device, the request first.
func (e indexEntry) kinds(now time.Time) (all []kind) {
	if e.live(now) && e.request {
		all = append(all, request)
	}
	if e.live(now) && e.completion {
		all = append(all, completion)
	}
	return all
}

// waits reports whether a message of the exchange waits for the device.
func (e indexEntry) waits(now time.Time) bool { return e.live(now) && (e.request || e.completion) }

// totals returns the number and the total size of the exchanges in entries.
func totals(entries []indexEntry) (u usage) {
	for _, e := range entries {
		u.Open++
		u.Bytes += e.bytes
	}
	return u
}
