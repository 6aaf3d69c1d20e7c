package relay

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"blindpost/shared/table"
)

// Recovery does what a process has left undone. The next process on the same storage
// runs it before it accepts connections.
type Recovery struct {
	Stored int // frames that wait in all mailboxes
	Woken  int // members for which a push was asked
	Lost   int // members whose connection has died with the process

	// AtOnce is how many transactions may be under way while Visit goes on, so that they share
	// commits. With 0 it waits for each.
	AtOnce int

	writing []chan error // their answers, the oldest first
	relay   *Relay
	unclean bool
	ops     []table.Op
	undone  map[string]bool // the groups in which the process before has left something undone
}

// NewRecovery begins a recovery. unclean says that the process before has crashed.
func (r *Relay) NewRecovery(unclean bool) *Recovery {
	return &Recovery{relay: r, unclean: unclean, undone: make(map[string]bool)}
}

// Visit looks at an item of a group. The caller gives it all items, then calls Finish.
//
// All connections are lost, so every member that has one leaves. Jobs in the memory of
// the process are lost too, pushes among them: after a crash each member with a stored
// frame gets a push again. A push too many is better than a phone that sleeps on.
func (y *Recovery) Visit(ctx context.Context, it table.Item) error {
	group, ok := strings.CutPrefix(it.Key.Partition, GroupPrefix)
	var m *Member
	switch {
	case !ok:
		return nil
	case isRemoval(it.Key):
		m = removedFrom(group, it)
		m.Conn = "" // its end is part of the removal
		y.note(group, !told(it))
	case strings.HasPrefix(it.Key.Sort, memberSort):
		m = memberFrom(group, it)
		d, ok := y.relay.dialectOfGroup(group).(Resumer)
		y.note(group, ok && d.Undone(m))
	default:
		return nil
	}
	if k := y.relay.keeper(group); k != nil {
		found, err := k.Recovered(ctx, m, y.unclean)
		if err != nil {
			return err
		}
		y.Stored += found.Stored
		if found.Woken {
			y.Woken++
		}
	}
	if m.Conn == "" {
		return nil
	}
	y.Lost++
	y.ops = append(y.ops, m.leaveOp(y.relay.now()))
	if len(y.ops) < table.MaxTransaction {
		return nil
	}
	return y.write(ctx)
}

func (y *Recovery) note(group string, undone bool) {
	if undone {
		y.undone[group] = true
	}
}

// Finish writes what Visit has found and not written yet. Then it does what the process before
// has left undone.
func (y *Recovery) Finish(ctx context.Context) error {
	if err := errors.Join(y.write(ctx), y.await(0)); err != nil {
		return err
	}
	for _, group := range slices.Sorted(maps.Keys(y.undone)) {
		if d, ok := y.relay.dialectOfGroup(group).(Resumer); ok {
			if err := d.Resume(ctx, group); err != nil {
				return err
			}
		}
		finished, err := y.relay.FinishRemovals(ctx, group)
		if err := errors.Join(err, y.relay.AnnounceRemovals(ctx, finished)); err != nil {
			return err
		}
	}
	return nil
}

func (y *Recovery) write(ctx context.Context) error {
	if len(y.ops) == 0 {
		return nil
	}
	ops, answer := y.ops, make(chan error, 1)
	y.ops, y.writing = make([]table.Op, 0, len(ops)), append(y.writing, answer)
	transact := func() { answer <- y.relay.table.Transact(ctx, ops) }
	if y.AtOnce == 0 {
		transact()
	} else {
		go transact()
	}
	return y.await(y.AtOnce)
}

// await waits until at most so many transactions are under way.
func (y *Recovery) await(most int) error {
	for len(y.writing) > most {
		err := <-y.writing[0]
		y.writing = y.writing[1:]
		if err != nil {
			return fmt.Errorf("failed to take members offline: %w", err)
		}
	}
	return nil
}
