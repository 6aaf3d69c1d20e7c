package limit

import (
	"context"
	"crypto/rand"
	"net/netip"
	"testing"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
	"blindpost/shared/table/mem"
)

type acceptAll struct{ core.Dialect }

func (acceptAll) Name() string { return "d" }

func (acceptAll) Features() core.Features { return core.Features{} }
func (acceptAll) Serves(string) bool      { return true }

func (acceptAll) Connect(context.Context, *core.Conn, gateway.ConnectEvent) (gateway.ConnectResult, error) {
	return gateway.ConnectResult{}, nil
}

// A group, together with the other groups of its address, may use a quarter of the free space, or half once it
// is established. With 400 bytes free, that is 100 or 200 bytes. fits checks that exactly size more bytes are
// allowed.
func TestSharesAreExact(t *testing.T) {
	s := NewSpace(nil)
	ctx := t.Context()
	ip := netip.IPv6Loopback()
	now := time.Unix(1_800_000_000, 0)
	env := &core.Env{Now: func() time.Time { return now }, Entropy: rand.Reader, Locks: 1}
	env.Table = mem.New(env.Now)
	env.SetLimits(core.Limits{})
	c := core.New(env, core.Options{Counters: NewCounters(env)})
	c.Protocols.Add(acceptAll{})
	if _, err := c.Sessions.Connect(ctx, gateway.ConnectEvent{Conn: "c", RemoteIP: ip}); err != nil {
		t.Fatal(err)
	}
	st := NewStorage(s, c.Members, c.Conns)
	fits := func(group string, c gateway.Conn, size int) {
		t.Helper()
		if at, over := st.AllowStore(ctx, group, c, size), st.AllowStore(ctx, group, c, size+1); at != nil || !IsFull(over) {
			t.Errorf("%s: AllowStore(%d) = %v, and for one more byte %v, want nil and then full", group, size, at, over)
		}
	}
	s.Measure(func() (int64, int64) { return 5, 0 })
	if err := st.AllowStore(ctx, "d/a", "", 1); err != nil {
		t.Errorf("AllowStore without a maximum size = %v, want nil", err)
	}
	s.Measure(func() (int64, int64) { return 600, 1000 })
	st.Created("d/empty", ip)
	s.Account("g/d/a", 10)
	s.Account("g/d/b", 30)
	fits("d/a", "", 90)
	fits("d/b", "", 70)
	st.CreatedOn("d/b", &core.Conn{ID: "c"})
	fits("d/a", "c", 60)

	old := c.Members.RootOp("d/a", "g", "root")
	delete(old.Set, "at") // as in a group from before its age was stored
	env.Table.Write(ctx, old)
	fits("d/a", "c", 60) // its root is gone
	env.Table.Write(ctx, (&core.Member{Group: "d/a", Key: "root"}).WriteOp(table.Attrs{"ep": table.Number(2)}))
	fits("d/a", "c", 160)

	s.Account("g/d/b", 60)
	if st.AllowNew(ip) {
		t.Error("an address that has its share may create a group")
	}
	s.Account("g/d/b", -95)
	fits("d/a", "c", 190)
	if held := s.from[addressOf(ip)].bytes; held != 10 {
		t.Errorf("the address holds %d bytes, want 10", held)
	}
	s.Account("g/d/a", -10)
	if len(s.from)+len(s.held) != 0 {
		t.Error("an empty Space remembers something")
	}
}
