package chaos

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// Ledger accounts for every message between any two members:
//
//   - What was accepted to be stored arrives, and so does what is expected.
//   - From one sender to one recipient nothing overtakes: the first arrival of a
//     number below one that has been seen is a fault, because a real recipient
//     could not accept it any more. Within one connection numbers only grow.
//   - What arrives again was stored and had not been confirmed.
//   - What arrives was sent.
//
// What was not accepted may arrive or not. All methods are safe for concurrent
// use, but the messages of one sender to one recipient are written, and those of
// one recipient are read, one after another.
type Ledger struct {
	mu       sync.Mutex
	accounts map[route]*account
	faults   []string
	nFaults  int
	sum      Totals

	arrivals atomic.Int64 // first arrivals, to watch progress without the lock
}

// Totals are numbers of messages.
type Totals struct {
	Sent, Accepted, Arrived, Repeated, Live int
}

type route struct{ from, to uint32 }

// account is what is known about the messages on one route.
type account struct {
	marks []mark // by number, from 1
	high  uint32 // the highest that was seen
	// connID is the recipient's current connection, and last the latest number seen on it.
	connID, last uint32
}

// mark holds the flags of one message. A live message is forwarded without being stored. A stored one
// is accepted once the relay has stored it, and confirmed once the relay knows that its recipient has
// it.
type mark uint8

const (
	markLive mark = 1 << iota
	markAccepted
	markSeen
	markConfirmed
)

const maxFaults = 20

// NewLedger returns an empty ledger.
func NewLedger() *Ledger { return &Ledger{accounts: make(map[route]*account)} }

// Write registers and returns the next numbered message from one member to another.
func (b *Ledger) Write(from, to uint32, live bool) Message {
	b.mu.Lock()
	defer b.mu.Unlock()
	r := route{from, to}
	a := b.accounts[r]
	if a == nil {
		a = &account{marks: make([]mark, 1)}
		b.accounts[r] = a
	}
	var m mark
	if live {
		m = markLive
		b.sum.Live++
	}
	a.marks = append(a.marks, m)
	b.sum.Sent++
	return Message{From: from, To: to, N: uint32(len(a.marks) - 1), Live: live}
}

// accept says that the relay has taken charge of stored messages.
func (b *Ledger) accept(messages ...Message) {
	for _, l := range messages {
		if l.Live {
			b.ReportFault("%v cannot be accepted", l)
			continue
		}
		b.Expect(l)
	}
}

// Expect says that a message counts as accepted, and so must arrive, even if it is live.
func (b *Ledger) Expect(l Message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	m := b.mark(l)
	switch {
	case m == nil || l.Live != (*m&markLive != 0):
		b.fault("%v cannot be accepted", l)
	case *m&markAccepted == 0:
		*m |= markAccepted
		b.sum.Accepted++
	}
}

// Arrive notes a message that has come over a connection of its recipient.
// Connections are numbered; a number stands for one connection in all the run.
func (b *Ledger) Arrive(connID uint32, l Message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	m := b.mark(l)
	if m == nil || l.Live != (*m&markLive != 0) {
		b.fault("%v was never sent", l)
		return
	}
	a := b.accounts[route{l.From, l.To}]
	if a.connID == connID && l.N <= a.last {
		b.fault("%v comes after number %d on one connection", l, a.last)
	}
	switch {
	case *m&markSeen == 0 && l.N < a.high:
		b.fault("%v comes after number %d was read", l, a.high)
	case *m&markSeen != 0 && l.Live:
		b.fault("%v comes twice", l)
	case *m&markConfirmed != 0:
		b.fault("%v comes again, although it was confirmed", l)
	}
	if *m&markSeen == 0 {
		b.sum.Arrived++
		b.arrivals.Add(1)
	} else {
		b.sum.Repeated++
	}
	*m |= markSeen
	a.high = max(a.high, l.N)
	a.connID = connID
	a.last = l.N
}

// confirm says that the relay knows that the messages have arrived.
func (b *Ledger) confirm(messages ...Message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, l := range messages {
		if m := b.mark(l); m != nil {
			*m |= markConfirmed
		}
	}
}

// forget removes all messages to a member that is being revoked. From then on nothing may arrive there.
func (b *Ledger) forget(to uint32) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for r := range b.accounts {
		if r.to == to {
			delete(b.accounts, r)
		}
	}
}

// mark finds the mark of a message, nil if it was never written.
func (b *Ledger) mark(l Message) *mark {
	a := b.accounts[route{l.From, l.To}]
	if a == nil || l.N == 0 || int(l.N) >= len(a.marks) {
		return nil
	}
	return &a.marks[l.N]
}

// fault notes what is wrong. The caller holds the lock.
func (b *Ledger) fault(format string, args ...any) {
	b.nFaults++
	if len(b.faults) < maxFaults {
		b.faults = append(b.faults, fmt.Sprintf(format, args...))
	}
}

// ReportFault records a fault that was found outside the ledger.
func (b *Ledger) ReportFault(format string, args ...any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.fault(format, args...)
}

// missing counts what was accepted and has not arrived, and names some of it.
func (b *Ledger) missing() (n int, some []Message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for r, a := range b.accounts {
		for i, m := range a.marks {
			if m&markAccepted == 0 || m&markSeen != 0 {
				continue
			}
			n++
			if len(some) < maxFaults {
				some = append(some, Message{From: r.from, To: r.to, N: uint32(i), Live: m&markLive != 0})
			}
		}
	}
	return n, some
}

// arrivedAt reports whether a member has everything that was accepted for it.
func (b *Ledger) arrivedAt(to uint32) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for r, a := range b.accounts {
		if r.to != to {
			continue
		}
		for _, m := range a.marks {
			if m&markAccepted != 0 && m&markSeen == 0 {
				return false
			}
		}
	}
	return true
}

// Audit returns the totals and everything that is wrong.
func (b *Ledger) Audit() (Totals, []string) {
	n, some := b.missing()
	b.mu.Lock()
	defer b.mu.Unlock()
	faults := append([]string(nil), b.faults...)
	if more := b.nFaults - len(b.faults); more > 0 {
		faults = append(faults, fmt.Sprintf("and %d more faults", more))
	}
	for _, l := range some {
		faults = append(faults, fmt.Sprintf("%v was accepted and is lost", l))
	}
	if more := n - len(some); more > 0 {
		faults = append(faults, fmt.Sprintf("and %d more are lost", more))
	}
	return b.sum, faults
}

// WantAllArrived waits until nothing is missing, for patience at most. It then fails the test for
// everything that is wrong.
func (b *Ledger) WantAllArrived(t *testing.T, patience time.Duration) Totals {
	t.Helper()
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		if n, _ := b.missing(); n == 0 {
			break
		}
	}
	sum, faults := b.Audit()
	for _, fault := range faults {
		t.Error(fault)
	}
	return sum
}
