package sim

import (
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"blindpost/internal/test/engine"
	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// A mutation is a deliberate bug that the simulation must detect. Each one here alters the relay's table
// operations or gateway calls so that the relay misbehaves as What says. The short strings are attribute
// names; model.readMember maps those of a member to readable fields.

// presenceMutations returns bugs in tracking and replacing connections.
func presenceMutations() []engine.Mutation {
	return []engine.Mutation{
		{
			Name: "unconditional-offline",
			What: "the clean-up of a replaced connection takes the member offline",
			Table: onWrite(func(o table.Op) (table.Op, bool) {
				if isLeave(o) {
					o.Conds = []table.Cond{table.IfExists()}
				}
				return o, true
			}),
		},
		{
			Name: "gone-too-early",
			What: "a front says that a connection is gone for good although its Disconnect is still to come",
			Front: func(e *engine.Engine, next gateway.Front) gateway.Front {
				return &engine.MutantFront{Front: next, OnGone: func(c gateway.Conn) bool {
					k := e.Socket(c)
					return e.Plan.Mode == engine.OneProcess && (k == nil || k.Closed())
				}}
			},
		},
		{
			Name: "always-first",
			What: "every admission announces ONLINE, a replacement too",
			Table: func(e *engine.Engine, next table.Table) table.Table {
				return &hidePreviousConn{next}
			},
		},
		{
			Name: "never-offline",
			What: "a member whose connection has ended stays online",
			Table: onWrite(func(o table.Op) (table.Op, bool) {
				return o, !isLeave(o)
			}),
		},
		{
			Name: "speak-out-of-turn",
			What: "a connection does not wait for the frames of the one that it has replaced",
			Table: onWrite(func(o table.Op) (table.Op, bool) {
				if strings.HasPrefix(o.Key.Partition, connPrefix) {
					o = engine.Unset(o, "af")
				}
				return o, true
			}),
		},
		{
			Name: "revoked-under-way",
			What: "what a revoked client has under way is stored for the agent",
			Table: onTransact(func(ops []table.Op) []table.Op {
				for i, o := range ops {
					for name, v := range o.Set {
						if strings.HasPrefix(name, "f.") && v.Num() == math.MaxInt64 {
							ops = slices.Clone(ops)
							ops[i] = engine.Unset(ops[i], name)
						}
					}
				}
				return ops
			}),
		},
		{
			Name: "no-look",
			What: "nobody looks for connections whose end was not reported",
			Table: onWrite(func(o table.Op) (table.Op, bool) {
				return o, o.Key.Partition != "due" || o.Action != table.Put
			}),
		},
		{
			Name: "notice-around-the-mailbox",
			What: "a notice of the relay does not wait its turn behind what is in the mailbox",
			Table: func(e *engine.Engine, next table.Table) table.Table {
				return &engine.MutantTable{Table: next, OnQuery: func(ctx context.Context, q table.Query, p table.Page) table.Page {
					if q.Prefix == memberSort && engine.TaskOf(ctx).What != "sweep" {
						for _, it := range p.Items {
							if it.Attrs["cs"].Num() == 1 {
								it.Attrs["cs"] = table.Number(2)
							}
						}
					}
					return p
				}}
			},
		},
	}
}

// hidePreviousConn is a table that hides the previous connection from the result of a join.
type hidePreviousConn struct{ table.Table }

func (f *hidePreviousConn) Write(ctx context.Context, o table.Op) (table.Item, error) {
	old, err := f.Table.Write(ctx, o)
	if isJoin(o) {
		delete(old.Attrs, "conn")
	}
	return old, err
}

// admissionMutations returns bugs in pairing tokens, revocation and joining.
func admissionMutations() []engine.Mutation {
	return []engine.Mutation{
		{
			Name: "token-compare-then-set",
			What: "a pairing token is compared first and marked as used afterwards, whatever has changed since",
			// All conditions must go: the one on the agent's mailbox would serialise the
			// registrations by itself.
			Table: onTransact(func(ops []table.Op) []table.Op {
				out := slices.Clone(ops)
				if !slices.ContainsFunc(ops, func(o table.Op) bool { return o.Key.Sort == windowSort && o.Action == table.Update }) {
					return out
				}
				for i := range out {
					if out[i].Action == table.Update {
						out[i].Conds = nil
					}
				}
				return out
			}),
		},
		{
			Name: "token-of-any-age",
			What: "a pairing window is open for an hour longer than it should",
			Table: onTransact(func(ops []table.Op) []table.Op {
				out := slices.Clone(ops)
				for i, o := range out {
					if o.Key.Sort == windowSort && o.Action == table.Put {
						out[i] = engine.With(o, "end", table.Number(o.Set["end"].Num()+3_600_000))
						out[i].Expires = o.Expires.Add(time.Hour)
					}
				}
				return out
			}),
		},
		{
			Name: "token-kept-after-stop",
			What: "PairingStop answers but leaves the window open",
			Table: onTransact(func(ops []table.Op) []table.Op {
				return slices.DeleteFunc(slices.Clone(ops), func(o table.Op) bool {
					return o.Key.Sort == windowSort && o.Action == table.Delete
				})
			}),
		},
		{
			Name: "revoke-without-purge",
			What: "revocation deletes the client but not its mailbox",
			Table: onTransact(func(ops []table.Op) []table.Op {
				return slices.DeleteFunc(slices.Clone(ops), func(o table.Op) bool {
					return isEntry(o.Key) && o.Action == table.Delete && len(o.Conds) == 0
				})
			}),
		},
		{
			Name: "revoke-without-closing",
			What: "revocation leaves the client's connection open",
			Front: func(_ *engine.Engine, next gateway.Front) gateway.Front {
				return &engine.MutantFront{Front: next, OnClose: func(ctx context.Context, c gateway.Conn, code gateway.CloseCode, reason string) error {
					if reason == "revoked" {
						return nil
					}
					return next.Close(ctx, c, code, reason)
				}}
			},
		},
		{
			Name: "revoke-whoever-it-was",
			What: "revocation does not look whether the client has connected since it was read",
			Table: onTransact(func(ops []table.Op) []table.Op {
				out := slices.Clone(ops)
				for i, o := range out {
					if isMember(o.Key) && o.Action == table.Delete {
						out[i] = engine.Without(o, "conn", "ep")
					}
				}
				return out
			}),
		},
		{
			Name: "revoke-by-flag",
			What: "revocation takes the authorisation but leaves the client's item, mailbox and token",
			Table: onTransact(func(ops []table.Op) []table.Op {
				out := slices.Clone(ops)
				for i, o := range out {
					if isMember(o.Key) && o.Action == table.Delete {
						o.Action = table.Update
						o.Set = table.Attrs{"st": table.String("pending")}
						out[i] = o
					}
				}
				return out
			}),
		},
		{
			Name: "join-blindly",
			What: "a connection joins without a look at whether the member is still the one that was admitted",
			Table: onWrite(func(o table.Op) (table.Op, bool) {
				if isJoin(o) {
					o.Conds = nil
				}
				return o, true
			}),
		},
		{
			Name: "no-generation",
			What: "clients of a deleted namespace are clients of the one that is made after it",
			Table: func(e *engine.Engine, next table.Table) table.Table {
				return &engine.MutantTable{Table: next,
					OnGet: func(_ context.Context, k table.Key, it table.Item, err error) (table.Item, error) {
						sameGeneration(e, k, it)
						return it, err
					},
					OnQuery: func(_ context.Context, _ table.Query, p table.Page) table.Page {
						for _, it := range p.Items {
							sameGeneration(e, it.Key, it)
						}
						return p
					},
					OnWrite: func(ctx context.Context, o table.Op) (table.Op, bool) {
						// The clean-up knows the root only.
						root := e.World().(*world).model.group(strings.TrimPrefix(o.Key.Partition, groupPrefix)).root
						return o, !(isMember(o.Key) && o.Action == table.Delete && o.Key != root)
					},
				}
			},
		},
	}
}

// sameGeneration makes a member look as if it was of the generation of its
// group.
func sameGeneration(e *engine.Engine, k table.Key, it table.Item) {
	if isMember(k) && it.Attrs != nil {
		if gr := e.World().(*world).model.groups[strings.TrimPrefix(k.Partition, groupPrefix)]; gr != nil {
			it.Attrs["gen"] = table.String(gr.gen)
		}
	}
}
