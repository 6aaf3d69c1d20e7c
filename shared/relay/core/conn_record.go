package core

import (
	"strings"
	"time"

	"blindpost/internal/util/rate"
	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// This file converts a Conn to the item that stores it, and back. attributes.go explains each attribute.

func connKey(id gateway.Conn) table.Key {
	return table.Key{Partition: ConnPartition + string(id), Sort: "c"}
}

// attrs returns the attributes that Conns.Save writes, without those that have a zero value. recClosed and
// recOverdue are not among them, because they are only written one by one.
func (c *Conn) attrs() table.Attrs {
	a := table.Attrs{
		recDialect: table.String(c.Dialect),
		recAt:      table.Number(c.At.UnixMilli()),
	}
	if c.Joined() {
		a[recGroup] = table.String(c.Group)
		a[recMember] = table.String(c.Member)
		a[recEpoch] = table.Number(c.Epoch)
		a[recRole] = table.String(c.Role)
		a[recMailboxID] = table.String(c.mailboxID)
	}
	if c.predecessor != "" {
		a[recPredecessor] = table.String(string(c.predecessor))
	}
	if c.memberLeft {
		a[recLeft] = table.Number(1)
	}
	if c.Private != nil {
		a[recPrivate] = table.Bytes(c.Private)
	}
	if c.Authenticated {
		a[recAuthenticated] = table.Number(1)
	}
	if c.acks {
		a[recAcks] = table.Number(1)
	}
	if c.WantsCloseNotice {
		a[recCloseNotice] = table.Number(1)
	}
	if c.ProtocolFlag {
		a[recProtocolFlag] = table.Number(1)
	}
	if len(c.notices) > 0 {
		a[recNotices] = c.noticesAttr()
	}
	if c.envelope != 0 {
		a[recEnvelope] = table.Number(c.envelope)
	}
	putWindow(a, c.windows[messageBudget], recMessagesStart, recMessages)
	putWindow(a, c.windows[controlBudget], recControlStart, recControl)
	if c.counted != "" {
		a[recCounted] = table.String(c.counted)
	}
	if len(c.done) > 0 {
		a[recDone] = c.doneAttr()
	}
	if c.Drain.Posted != 0 {
		a[recDrained] = table.Number(c.Drain.Posted)
	}
	if c.Drain.AwaitedSeq != 0 {
		a[recDrainAwaited] = table.Number(c.Drain.AwaitedSeq)
	}
	return a
}

func (c *Conn) doneAttr() table.Value { return table.String(strings.Join(c.done, "\n")) }

func (c *Conn) noticesAttr() table.Value { return table.String(strings.Join(c.notices, " ")) }

// connFrom decodes a record.
func connFrom(id gateway.Conn, it table.Item) *Conn {
	a := it.Attrs
	c := &Conn{
		ID:            id,
		Dialect:       a[recDialect].Str(),
		At:            time.UnixMilli(a[recAt].Num()),
		Group:         a[recGroup].Str(),
		Member:        a[recMember].Str(),
		Epoch:         a[recEpoch].Num(),
		Role:          a[recRole].Str(),
		Authenticated: a[recAuthenticated].Num() == 1,
		Private:       a[recPrivate].Raw(),
		windows:       [budgets]rate.Window{windowFrom(a, recMessagesStart, recMessages), windowFrom(a, recControlStart, recControl)},
		counted:       a[recCounted].Str(),
		predecessor:   gateway.Conn(a[recPredecessor].Str()),
		overdue:       gateway.Conn(a[recOverdue].Str()),
		memberLeft:    a[recLeft].Num() == 1,
		mailboxID:     a[recMailboxID].Str(),
		Drain:         Drain{Posted: a[recDrained].Num(), AwaitedSeq: a[recDrainAwaited].Num()},
		acks:          a[recAcks].Num() == 1,
		envelope:      a[recEnvelope].Num(),
		ProtocolFlag:  a[recProtocolFlag].Num() == 1,
		kept:          a,
		closedByRelay: a[recClosed].Num() == 1,

		WantsCloseNotice: a[recCloseNotice].Num() == 1,
	}
	if v := a[recDone].Str(); v != "" {
		c.done = strings.Split(v, "\n")
	}
	if v := a[recNotices].Str(); v != "" {
		c.notices = strings.Split(v, " ")
	}
	return c
}

// windowFrom reads the window of a rate limit from the attributes with the names start and n. putWindow writes it.
func windowFrom(a table.Attrs, start, n string) rate.Window {
	v, ok := a[start]
	if !ok {
		return rate.Window{}
	}
	return rate.Window{Start: time.UnixMilli(v.Num()), N: a[n].Num()}
}

func putWindow(a table.Attrs, w rate.Window, start, n string) {
	if w.N != 0 {
		a[start] = table.Number(w.Start.UnixMilli())
		a[n] = table.Number(w.N)
	}
}
