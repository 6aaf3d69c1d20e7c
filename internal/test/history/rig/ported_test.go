package rig

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"blindpost/internal/test/engine"
	"blindpost/shared/gateway"
	"blindpost/shared/relay"
	"blindpost/shared/table"
	"blindpost/shared/table/mem"
)

// A mutation is a deliberate bug that the checkers must find. The packages internal/test/*/sim describe each by
// name. Most work by falsifying table items: the sort keys "m/..." are a group's members.

// ported returns the equivalent of a mutation that needs the simulation engine's sockets or tasks,
// which histories lack. It returns nil for any other mutation.
func ported(name string) Plant {
	switch name {
	case "skip-the-ping":
		return confirmAtOnce(func([]byte) bool { return true })
	case "pairing-told-once":
		return confirmAtOnce(func(frame []byte) bool { return frame[0]>>3 == 11 }) // protobuf field 11 is ClientPaired
	case "delete-before-post":
		return deleteBeforePost
	case "wrong-viewer":
		return misdirect(func(m gateway.Message) bool { return m.Droppable })
	case "wrong-connection":
		return misdirect(func(m gateway.Message) bool {
			return strings.Contains(string(m.Data), `"receipt"`) && strings.Contains(string(m.Data), `"request"`)
		})
	case "gone-too-early":
		return func(o *relay.Options, _ func() *relay.Relay) {
			if next := o.Front; !o.Distributed {
				o.Front = &engine.MutantFront{Front: next, OnGone: func(c gateway.Conn) bool {
					_, err := next.Stat(context.Background(), c)
					return err != nil
				}}
			}
		}
	case "expired-when-swept":
		var once sync.Once
		var late table.Table
		return func(o *relay.Options, _ func() *relay.Relay) {
			if o.Distributed {
				once.Do(func() { late = mem.New(func() time.Time { return o.Now().Add(-36 * time.Hour) }) })
				stack := o.Table
				o.Table = gated{late, func(ctx context.Context, _ bool, call func() error) error {
					// A read of the stack's table brings its delays and faults.
					if _, err := stack.Get(ctx, table.Key{Partition: "none", Sort: "none"}); !errors.Is(err, table.ErrNotFound) {
						return err
					}
					return call()
				}}
			}
		}
	case "notice-around-the-mailbox":
		return onQuery("m/", func(p table.Page) table.Page {
			for _, it := range p.Items {
				if it.Attrs["cs"].Num() == 1 {
					it.Attrs["cs"] = table.Number(2)
				}
			}
			return p
		})
	case "drain-without-the-last":
		return onQuery("o/", func(p table.Page) table.Page {
			if !p.More {
				p.Items = p.Items[:max(0, len(p.Items)-1)]
			}
			return p
		})
	case "revoked-not-looked-at":
		return revokedGoesOn
	case "pong-for-all":
		return inOneProcess(func(o *relay.Options) { o.Front = &eagerFront{Front: o.Front, posted: map[gateway.Conn][]uint64{}} })
	case "no-hold":
		return inOneProcess(func(o *relay.Options) { o.Front = &unlockedFront{Front: o.Front, options: *o} })
	case "late-queue":
		return inOneProcess(func(o *relay.Options) { o.Queue = lateQueue{o.Queue, o.Now} })
	case "lost-without-a-job":
		return func(o *relay.Options, _ func() *relay.Relay) { o.Queue = errorHidingQueue{o.Queue} }
	case "wake-ahead":
		return func(o *relay.Options, _ func() *relay.Relay) {
			onMember(o, func(a table.Attrs) {
				if now := o.Now().UnixMilli(); a["wk"].Num() > now {
					// Time passes in a handler here.
					a["wk"] = table.Number(now + 1000)
					a["ww"] = table.Number(1)
				}
			})
		}
	case "list-forgotten":
		return func(o *relay.Options, _ func() *relay.Relay) {
			onMember(o, func(a table.Attrs) {
				if a["x.list.id"].Kind() != 0 && !calledBy("shared/dialect/skald", "authorize") {
					delete(a, "x.list")
					delete(a, "x.list.id")
				}
			})
		}
	case "pairing-off-ends-nothing":
		return onQuery("o/", func(p table.Page) table.Page {
			if calledBy("shared/dialect/agentknock", "endUnackedPairings") {
				p.Items = nil
			}
			return p
		})
	case "confirm-what-is-there":
		return onTransact(func(ops []table.Op) []table.Op {
			if ops[0].Action == table.Delete && len(ops[0].Conds) == 0 && calledBy("shared/relay/mailbox", "removeBatch") {
				return nil
			}
			return ops
		})
	case "pairing-settled-by-a-list":
		return settledByList()
	case "no-generation":
		return noGeneration()
	case "authorize-refused":
		return authorizeRefused()
	}
	return nil
}

func onQuery(prefix string, change func(table.Page) table.Page) Plant {
	return func(o *relay.Options, _ func() *relay.Relay) {
		o.Table = &engine.MutantTable{Table: o.Table, OnQuery: func(_ context.Context, q table.Query, p table.Page) table.Page {
			if q.Prefix == prefix {
				return change(p)
			}
			return p
		}}
	}
}

// confirmAtOnce reports the selected frames as delivered as soon as they are posted, without waiting for a
// pong.
func confirmAtOnce(which func(frame []byte) bool) Plant {
	return func(o *relay.Options, core func() *relay.Relay) {
		onPost(o, func(ctx context.Context, next gateway.Front, c gateway.Conn, m gateway.Message) (gateway.Outcome, error) {
			out, err := next.Post(ctx, c, m)
			if out == gateway.Pending && m.Mark != 0 && which(m.Data) {
				go core().Confirmed(context.Background(), gateway.ConfirmedEvent{Conn: c, Marks: []uint64{m.Mark}})
			}
			return out, err
		})
	}
}

// deleteBeforePost deletes a stored message from its mailbox before it is posted.
func deleteBeforePost(o *relay.Options, core func() *relay.Relay) {
	onPost(o, func(ctx context.Context, next gateway.Front, id gateway.Conn, m gateway.Message) (gateway.Outcome, error) {
		if m.Mark != 0 {
			if c, _ := core().Conns.Load(ctx, id); c != nil {
				_, _ = o.Table.Write(ctx, table.Op{Action: table.Delete, Key: table.Key{Partition: "l/" + c.MailboxID(), Sort: fmt.Sprintf("%016x", m.Mark)}})
			}
		}
		return next.Post(ctx, id, m)
	})
}

// misdirect posts each selected frame to the recipient of the previous one.
func misdirect(which func(gateway.Message) bool) Plant {
	var last atomic.Value
	return func(o *relay.Options, _ func() *relay.Relay) {
		onPost(o, func(ctx context.Context, next gateway.Front, c gateway.Conn, m gateway.Message) (gateway.Outcome, error) {
			if which(m) {
				if other, ok := last.Swap(c).(gateway.Conn); ok {
					c = other
				}
			}
			return next.Post(ctx, c, m)
		})
	}
}

// revokedGoesOn is the half of its mutation that needs no engine: the client is not disconnected.
func revokedGoesOn(o *relay.Options, _ func() *relay.Relay) {
	next := o.Front
	o.Front = &engine.MutantFront{Front: next, OnClose: func(ctx context.Context, c gateway.Conn, code gateway.CloseCode, reason string) error {
		if code == gateway.CloseRevoked {
			return nil
		}
		return next.Close(ctx, c, code, reason)
	}}
}

func inOneProcess(change func(*relay.Options)) Plant {
	return func(o *relay.Options, _ func() *relay.Relay) {
		if !o.Distributed {
			change(o)
		}
	}
}

func onTransact(change func([]table.Op) []table.Op) Plant {
	return func(o *relay.Options, _ func() *relay.Relay) {
		o.Table = &engine.MutantTable{Table: o.Table, OnTransact: func(_ context.Context, ops []table.Op) []table.Op { return change(ops) }}
	}
}

// onMember changes what is read of members.
func onMember(o *relay.Options, change func(table.Attrs)) {
	onQuery("m/", func(p table.Page) table.Page {
		for _, it := range p.Items {
			change(it.Attrs)
		}
		return p
	})(o, nil)
	o.Table = &engine.MutantTable{Table: o.Table, OnGet: func(_ context.Context, k table.Key, it table.Item, err error) (table.Item, error) {
		if err == nil && strings.HasPrefix(k.Sort, "m/") {
			change(it.Attrs)
		}
		return it, err
	}}
}

// settledByList deletes a phone's stored ClientPaired when the phone is authorised, even if the agent has not
// read it.
func settledByList() Plant {
	var notices sync.Map // the key of the ClientPaired, by that of its phone
	return onTransact(func(ops []table.Op) []table.Op {
		for _, op := range ops {
			if op.Set["x.paired"].Kind() != 0 {
				notices.Store(op.Key, ops[1].Key)
			} else if notice, ok := notices.Load(op.Key); ok && op.Set["st"].Str() == "authorised" {
				ops = append(slices.Clip(ops), table.Op{Action: table.Delete, Key: notice.(table.Key)})
			}
		}
		return ops
	})
}

// noGeneration lets the members of an expired namespace survive into its next generation.
func noGeneration() Plant {
	var newest atomic.Value
	return func(o *relay.Options, _ func() *relay.Relay) {
		onTransact(func(ops []table.Op) []table.Op {
			for _, op := range ops {
				if op.Key.Sort == "x/root" && op.Action == table.Put {
					newest.Store(op.Set["gen"])
				}
			}
			return ops
		})(o, nil)
		onMember(o, func(a table.Attrs) { a["gen"] = newest.Load().(table.Value) })
		o.Table = &engine.MutantTable{Table: o.Table, OnWrite: func(_ context.Context, op table.Op) (table.Op, bool) {
			return op, op.Action != table.Delete || !strings.HasPrefix(op.Key.Sort, "m/")
		}}
	}
}

// authorizeRefused applies the rate limit to Authorize, which must be exempt from it.
func authorizeRefused() Plant {
	const authorizeOk, rateLimited = 6, "\x8a\x01\x0e\x0a\x0crate_limited" // a field number, and an encoded Error frame
	var lists sync.Map                                                     // how many each connection has sent
	return func(o *relay.Options, _ func() *relay.Relay) {
		onPost(o, func(ctx context.Context, next gateway.Front, c gateway.Conn, m gateway.Message) (gateway.Outcome, error) {
			if rate := o.Limits.ControlPerMinute; rate > 0 && m.Data[0]>>3 == authorizeOk {
				if n, _ := lists.LoadOrStore(c, new(atomic.Int64)); n.(*atomic.Int64).Add(1) > rate {
					m.Data = []byte(rateLimited)
				}
			}
			return next.Post(ctx, c, m)
		})
	}
}
