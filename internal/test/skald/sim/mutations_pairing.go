package sim

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"blindpost/internal/test/engine"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// pairingMutations returns deliberate bugs in applying an Authorize and in announcing paired phones, which the
// simulation must detect. A "list" is the set of clients in an Authorize. The relay stores a long one in the
// attribute "x.list", and applies it in several transactions. "x.again" marks a phone that has paired again.
func pairingMutations() []engine.Mutation {
	return []engine.Mutation{
		{
			Name: "list-forgotten",
			What: "nobody but the handler of a long list knows of it",
			Table: func(_ *engine.Engine, next table.Table) table.Table {
				forget := func(ctx context.Context, k table.Key, it table.Item) {
					if s := frameOf(engine.TaskOf(ctx)); isMember(k) && (s == nil || !s.list) {
						delete(it.Attrs, "x.list")
						delete(it.Attrs, "x.list.id")
					}
				}
				return &engine.MutantTable{Table: next,
					OnGet: func(ctx context.Context, k table.Key, it table.Item, err error) (table.Item, error) {
						forget(ctx, k, it)
						return it, err
					},
					OnQuery: func(ctx context.Context, _ table.Query, p table.Page) table.Page {
						for _, it := range p.Items {
							forget(ctx, it.Key, it)
						}
						return p
					},
				}
			},
		},
		{
			Name: "list-in-steps-only",
			What: "a long list is applied in steps, and not noted before",
			Table: func(_ *engine.Engine, next table.Table) table.Table {
				return &engine.MutantTable{Table: next, OnTransact: func(_ context.Context, ops []table.Op) []table.Op {
					// The first step takes the list away.
					ops = slices.Clone(ops)
					for i, o := range ops {
						if hasCond(o, "x.list.id") && o.Action != table.Delete && !slices.Contains(o.Remove, "x.list") {
							o.Action = table.Update
							o.Remove = append(slices.Clone(o.Remove), "x.list", "x.list.id")
							ops[i] = o
						}
					}
					return ops
				}}
			},
		},
		{
			Name: "pairing-told-once",
			What: "ClientPaired counts as read when it is posted",
			Front: func(e *engine.Engine, next gateway.Front) gateway.Front {
				return &engine.MutantFront{Front: next, OnPost: func(ctx context.Context, c gateway.Conn, m gateway.Message) (gateway.Outcome, error) {
					out, err := next.Post(ctx, c, m)
					var f skaldpb.RelayFrame
					if err == nil && out == gateway.Pending && m.Mark != 0 && proto.Unmarshal(m.Data, &f) == nil && f.GetClientPaired() != nil {
						e.Socket(c).Confirm(m.Mark)
					}
					return out, err
				}}
			},
		},
		{
			Name: "pairing-settled-by-a-list",
			What: "a list with a client on it settles what the agent is to hear of its pairing",
			Table: func(e *engine.Engine, next table.Table) table.Table {
				return &engine.MutantTable{Table: next, OnTransact: func(_ context.Context, ops []table.Op) []table.Op {
					g := &e.World().(*world).model
					for _, o := range ops {
						m := g.members[o.Key]
						if m == nil || o.Action != table.Update || o.Set["st"].Str() != "authorised" {
							continue
						}
						agent := g.members[g.group(m.group).root]
						for seq, entry := range g.mailbox(agent.mailboxID).entries {
							if entry.paired == m.peer {
								ops = append(ops, table.Op{Action: table.Delete, Key: entryKey(agent.mailboxID, seq)})
							}
						}
					}
					return ops
				}}
			},
		},
		{
			Name: "paired-again-and-not-purged",
			What: "a phone that pairs again keeps its connection and what waits for it",
			Table: onTransact(func(ops []table.Op) []table.Op {
				if !slices.ContainsFunc(ops, func(o table.Op) bool { return isMember(o.Key) && o.Set["x.again"].Kind() != 0 }) {
					return ops
				}
				return slices.DeleteFunc(slices.Clone(ops), func(o table.Op) bool { return strings.HasPrefix(o.Key.Sort, "x/gone/") })
			}),
		},
		{
			Name: "paired-again-told-for-ever",
			What: "a phone that has paired again is reported on each connection of the agent while it is pending",
			Table: onTransact(func(ops []table.Op) []table.Op {
				ops = slices.Clone(ops)
				for i, o := range ops {
					if isMember(o.Key) && o.Set["x.again"].Kind() != 0 {
						ops[i] = engine.With(o, "x.again", table.Number(2))
					}
				}
				return ops
			}),
		},
		{
			Name: "list-misses-a-pairing",
			What: "a list is written although a phone has paired since the members were read",
			Table: onTransact(func(ops []table.Op) []table.Op {
				return append([]table.Op{engine.Unset(ops[0], "x.paired")}, ops[1:]...)
			}),
		},
		{
			Name: "paired-and-refused",
			What: "a pairing that is handled again after its window hears pairing_closed",
			Table: onTransact(func(ops []table.Op) []table.Op {
				ops = slices.Clone(ops)
				for i, o := range ops {
					ops[i] = engine.Unset(o, "x.by")
				}
				return ops
			}),
		},
		{
			Name: "authorize-refused",
			What: "an Authorize over the rate is answered with an Error",
			Front: func(e *engine.Engine, next gateway.Front) gateway.Front {
				return &engine.MutantFront{Front: next, OnPost: func(ctx context.Context, c gateway.Conn, m gateway.Message) (gateway.Outcome, error) {
					var f skaldpb.RelayFrame
					w := e.World().(*world)
					if k := w.connection(c); k != nil && w.plan.perMinute > 0 && k.handled > w.plan.perMinute && proto.Unmarshal(m.Data, &f) == nil && f.GetAuthorizeOk() != nil {
						f.Frame = &skaldpb.RelayFrame_Error{Error: &skaldpb.Error{Code: "rate_limited"}}
						if data, err := proto.Marshal(&f); err == nil {
							m.Data = data
						}
					}
					return next.Post(ctx, c, m)
				}}
			},
		},
	}
}

func hasCond(o table.Op, attr string) bool {
	return slices.ContainsFunc(o.Conds, func(c table.Cond) bool { return c.Attr == attr && c.Test == table.Equal })
}
