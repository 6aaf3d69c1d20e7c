package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"blindpost/internal/test/engine"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// Mutations returns the deliberate bugs that the simulation must detect. Each wraps the table, gateway or
// queue so that the correct relay misbehaves as its What says. A mark identifies a posted frame in
// its confirmation.
func Mutations() []engine.Mutation {
	return slices.Concat([]engine.Mutation{engine.NoWake()}, mailboxMutations(), presenceMutations(), admissionMutations(), frontMutations(), pairingMutations())
}

type (
	writes    = func(o table.Op) (table.Op, bool)
	transacts = func(ops []table.Op) []table.Op
)

func onWrite(fn writes) func(*engine.Engine, table.Table) table.Table {
	return func(e *engine.Engine, next table.Table) table.Table {
		return &engine.MutantTable{Table: next, OnWrite: func(_ context.Context, o table.Op) (table.Op, bool) { return fn(o) }}
	}
}

func onTransact(fn transacts) func(*engine.Engine, table.Table) table.Table {
	return func(e *engine.Engine, next table.Table) table.Table {
		return &engine.MutantTable{Table: next, OnTransact: func(_ context.Context, ops []table.Op) []table.Op { return fn(ops) }}
	}
}

// onAppend changes the update of the member in an append.
func onAppend(fn func(o table.Op) table.Op) func(*engine.Engine, table.Table) table.Table {
	return onTransact(func(ops []table.Op) []table.Op {
		if isAppend(ops) {
			ops = slices.Clone(ops)
			ops[0] = fn(ops[0])
		}
		return ops
	})
}

func frontMutations() []engine.Mutation {
	return []engine.Mutation{
		engine.LostIsLeftAlone,
		engine.LostWithoutAJob,
		{
			Name: "denied-answer",
			What: "a connection goes on without an answer that the front has denied",
			Front: func(_ *engine.Engine, next gateway.Front) gateway.Front {
				return &engine.MutantFront{Front: next, OnPost: func(ctx context.Context, c gateway.Conn, m gateway.Message) (gateway.Outcome, error) {
					out, err := next.Post(ctx, c, m)
					var f skaldpb.RelayFrame
					if errors.Is(err, gateway.ErrGone) && proto.Unmarshal(m.Data, &f) == nil && (f.GetError() != nil || f.GetAuthOk() != nil) {
						return gateway.Sent, nil
					}
					return out, err
				}}
			},
		},
		{
			Name: "skip-the-ping",
			What: "what was handed to the socket counts as delivered",
			Front: func(e *engine.Engine, next gateway.Front) gateway.Front {
				return &engine.MutantFront{Front: next, OnPost: func(ctx context.Context, c gateway.Conn, m gateway.Message) (gateway.Outcome, error) {
					out, err := next.Post(ctx, c, m)
					if err == nil && out == gateway.Pending && m.Mark != 0 {
						e.Socket(c).Confirm(m.Mark)
					}
					return out, err
				}}
			},
		},
		{
			Name: "posted-long-ago",
			What: "on a front that confirms nothing, any frame confirms what was posted, also one of before",
			Table: onWrite(func(o table.Op) (table.Op, bool) {
				for name, v := range o.Set {
					if words := strings.Fields(v.Str()); strings.HasPrefix(name, "u.") {
						return engine.With(o, name, table.String("0 "+strings.Join(words[1:], " "))), true
					}
				}
				return o, true
			}),
		},
		{
			Name: "own-posts-count",
			What: "a post of our own is taken for activity of the peer",
			Table: onWrite(func(o table.Op) (table.Op, bool) {
				return engine.Unset(o, "tl"), true
			}),
		},
		{
			Name:       "pong-for-all",
			What:       "a pong confirms also what was sent after its ping",
			PongForAll: true,
		},
		{
			Name: "post-into-nothing",
			What: "a post to a connection that is gone is taken for delivered",
			Front: func(_ *engine.Engine, next gateway.Front) gateway.Front {
				return &engine.MutantFront{Front: next, OnPost: func(ctx context.Context, c gateway.Conn, m gateway.Message) (gateway.Outcome, error) {
					out, err := next.Post(ctx, c, m)
					if errors.Is(err, gateway.ErrGone) {
						return gateway.Sent, nil
					}
					return out, err
				}}
			},
		},
		{
			Name: "failed-post-ignored",
			What: "a post that has failed is not tried again",
			Front: func(_ *engine.Engine, next gateway.Front) gateway.Front {
				return &engine.MutantFront{Front: next, OnPost: func(ctx context.Context, c gateway.Conn, m gateway.Message) (gateway.Outcome, error) {
					out, err := next.Post(ctx, c, m)
					if errors.Is(err, engine.ErrInjected) {
						return gateway.Pending, nil
					}
					return out, err
				}}
			},
		},
		{
			Name: "chatty-error",
			What: "an error quotes what could not be stored",
			Table: func(e *engine.Engine, next table.Table) table.Table {
				return &engine.MutantTable{Table: next, Instead: func(ctx context.Context, ops []table.Op) (bool, error) {
					err := next.Transact(ctx, ops)
					if err != nil && isAppend(ops) && !errors.Is(err, table.ErrCondition) {
						err = fmt.Errorf("failed to store %q: %w", ops[1].Set["f"].Raw(), err)
					}
					return true, err
				}}
			},
		},
		{
			Name: "frame-trimmed",
			What: "trailing bytes of a frame that look empty are dropped",
			Table: onTransact(func(ops []table.Op) []table.Op {
				if isAppend(ops) {
					ops = slices.Clone(ops)
					if f := ops[1].Set["f"].Raw(); len(f) > 200 {
						ops[1] = engine.With(ops[1], "f", table.Bytes(f[:len(f)-1]))
					}
				}
				return ops
			}),
		},
	}
}

// These predicates recognise the core's table operations.

func isMember(k table.Key) bool { return strings.HasPrefix(k.Sort, memberSort) }

func isEntry(k table.Key) bool { return strings.HasPrefix(k.Partition, mailboxPrefix) }

// isAppend reports whether ops add a frame to the end of a mailbox.
func isAppend(ops []table.Op) bool {
	return len(ops) == 2 && isMember(ops[0].Key) && ops[0].Set["tail"].Kind() != 0 && isEntry(ops[1].Key)
}

// isConfirm reports whether ops delete frames from a mailbox and decrement its counter.
func isConfirm(ops []table.Op) bool {
	last := ops[len(ops)-1]
	return isMember(last.Key) && len(last.Add) > 0 && isEntry(ops[0].Key)
}

// isJoin reports whether o makes a connection the current one of a member.
func isJoin(o table.Op) bool { return isMember(o.Key) && o.Set["conn"].Kind() != 0 }

// isLeave reports whether o takes a member offline.
func isLeave(o table.Op) bool {
	return isMember(o.Key) && o.Action == table.Update && len(o.Remove) > 0 && o.Remove[0] == "conn"
}

// isOpen reports whether o marks a member's mailbox as drained.
func isOpen(o table.Op) bool { return isMember(o.Key) && o.Set["cs"].Num() == 2 }
