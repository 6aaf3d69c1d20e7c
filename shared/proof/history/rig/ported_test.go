package rig

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/proof/engine"
	"blindpost/shared/relay"
	"blindpost/shared/table"
	"blindpost/shared/table/mem"
)

// unplanted are the mutations that no history can reach, or that only the engine can plant.
// docs/judges.md has the reasons.
var unplanted = map[string]bool{
	"chatty-error": true, "no-hold": true, "pong-for-all": true, "late-queue": true, "wake-ahead": true,
	"no-generation": true, "list-forgotten": true, "list-in-steps-only": true, "authorize-refused": true,
	"confirm-what-is-there": true, "pairing-settled-by-a-list": true, "pairing-off-ends-nothing": true,
	"ghosts-keep-their-seats": true, "seats-of-the-living": true, "lost-without-a-job": true,
}

// ported makes the same mistake as a mutation that asks the engine for its sockets or its tasks.
func ported(name string) Plant {
	switch name {
	case "skip-the-ping":
		return confirmAtOnce(func([]byte) bool { return true })
	case "pairing-told-once":
		return confirmAtOnce(func(frame []byte) bool { return frame[0]>>3 == 11 })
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
				o.Table = gated{late, o.Table.(gated).gate}
			}
		}
	case "notice-around-the-lane":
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

func deleteBeforePost(o *relay.Options, core func() *relay.Relay) {
	onPost(o, func(ctx context.Context, next gateway.Front, id gateway.Conn, m gateway.Message) (gateway.Outcome, error) {
		if m.Mark != 0 {
			if c, _ := core().LoadConn(ctx, id); c != nil {
				_, _ = o.Table.Write(ctx, table.Op{Action: table.Delete, Key: table.Key{Partition: "l/" + c.Lane(), Sort: fmt.Sprintf("%016x", m.Mark)}})
			}
		}
		return next.Post(ctx, id, m)
	})
}

// misdirect posts some frames where the last of their kind belonged.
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
