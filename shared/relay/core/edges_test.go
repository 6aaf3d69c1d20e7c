package core

import (
	"bytes"
	"fmt"
	"log/slog"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/table"
	"blindpost/shared/table/mem"
)

// The small parts of the core, at the edges that `make mutants` has found untested.

var noon = time.UnixMilli(1_800_000_000_000)

func same[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %+v, want %+v", what, got, want)
	}
}

// bare completes env, and builds a core without a queue on it.
func bare(env *Env, l Limits) Core {
	if env.Now == nil {
		env.Now = func() time.Time { return noon }
	}
	if env.Table == nil {
		env.Table = mem.New(env.Now)
	}
	env.NewID = func() string { return "id" }
	env.Entropy = strings.NewReader(strings.Repeat("r", 200))
	env.Locks = 1
	env.SetLimits(l)
	return New(env, Options{})
}

func TestRecordKeepsWhatItIsGiven(t *testing.T) {
	c := &Conn{ID: "c", At: noon, memberLeft: true}
	c.Done()
	same(t, "attributes without a frame", len(c.attrs()), 3)
	for i := range 2 * (maxDone + 2) {
		c.frame = fmt.Sprint(i / 2)
		c.Done()
	}
	c.frame = ""
	same(t, "frames", strings.Join(c.done, " "), "2 3 4 5 6 7 8 9 10 11")
	c.kept = c.attrs()
	same(t, "the record", connFrom("c", table.Item{Attrs: c.kept}), c)
}

// Each case holds the member's current connection, the one with which it last went offline, and the
// predecessor that the joining connection "c" must wait for. "noted" means that the predecessor is unchanged.
func TestJoinWaitsForTheConnectionBefore(t *testing.T) {
	for _, x := range [][3]gateway.Conn{{"old", "older", "old"}, {"", "old", "old"}, {"", "c", "noted"}, {"c", "older", "noted"}} {
		c := &Conn{ID: "c", predecessor: "noted", memberLeft: true, Drain: Drain{1, 1}}
		c.bindTo(&Member{Conn: x[0], attrs: table.Attrs{attrLeft: table.String(string(x[1]))}})
		same(t, fmt.Sprint(x), c, &Conn{ID: "c", predecessor: x[2], Epoch: 1})
	}
}

func TestEndedConnectionLeavesNothingInMemory(t *testing.T) {
	conns := bare(&Env{}, Limits{}).Conns
	c := &Conn{ID: "c"}
	conns.state.opened(c.ID, netip.IPv6Loopback())
	conns.TakeMessageOf(t.Context(), c, 1)
	conns.deleteRecord(t.Context(), c.ID)
	fresh, _ := conns.TakeMessageOf(t.Context(), c, 1)
	same(t, "left", []any{len(conns.state.(*localConns).addresses), fresh}, []any{0, true})
}

func TestUnsavedCountsBeginWithTheirWindow(t *testing.T) {
	now := noon
	state := newLambdaConns(&Env{Now: func() time.Time { return now }})
	counted := &Conn{ID: "c"}
	read := &Conn{ID: "c"}
	state.take(counted, controlBudget, batchFrom)
	now = now.Add(time.Hour)
	state.take(counted, controlBudget, batchFrom)
	state.restore(read)
	same(t, "control frames", read.windows[controlBudget].N, 1)
}

func TestRefusalsAreLoggedOnceAMinute(t *testing.T) {
	var log bytes.Buffer
	now := noon
	observer := bare(&Env{Log: slog.New(slog.NewTextHandler(&log, nil)), Now: func() time.Time { return now }}, Limits{}).Observer
	for _, x := range []struct {
		minutes time.Duration
		logged  bool
	}{{0, true}, {0, false}, {1, true}, {-1, true}} { // the last is a clock that was set back
		log.Reset()
		now = noon.Add(x.minutes * time.Minute)
		observer.Refused("d", "rate_limited")
		observer.Authenticated("d", "r", "rate_limited")
		same(t, "a connection", strings.Contains(log.String(), "connection to d"), x.logged)
		same(t, "an authentication", strings.Contains(log.String(), "authentication as r"), x.logged)
	}
}

func TestJitterAndLooksStayInTheirTime(t *testing.T) {
	r := bare(&Env{}, Limits{})
	if d := r.Jitter(time.Second); d <= 0 || d >= time.Second || r.Jitter(0) != 0 {
		t.Errorf("Jitter(1s) = %v, want a value between 0 and 1s, and 0 for Jitter(0)", d)
	}
	for i := range 20 {
		if d := nextLivenessCheck(noon, fmt.Sprint(i)).Sub(noon); d <= 0 || d > livenessEvery {
			t.Errorf("nextLivenessCheck is in %v, want within %v", d, livenessEvery)
		}
	}
}

func TestBodyOfARefusal(t *testing.T) {
	same(t, "for good", string(Refuse(404, "c", "m", 0).Body), `{"error":"c","message":"m"}`)
	same(t, "for now", string(Refuse(429, "c", "m", time.Second).Body), `{"error":"c","message":"m","retry_after_ms":1000,"retryable":true}`)
}

func TestTokenComesAndGoesWithItsTime(t *testing.T) {
	r := bare(&Env{}, Limits{})
	ctx := t.Context()
	after := func(op table.Op) *Member {
		r.Table.Write(ctx, op)
		m, _ := r.Members.Get(ctx, "g", "k")
		return m
	}
	m := after(r.Members.CreateOp("g", "k", NewMember{Token: "a", TokenAt: noon, Platform: 1}))
	same(t, "created", m.TokenAt, noon)
	same(t, "as the operator sees it", m.Peer(), Peer{ID: "k", Seen: noon, Push: "ios"})
	same(t, "changed", after(UpdateOp("g", "k", MemberChange{Token: new("b"), TokenAt: noon.Add(time.Hour)})).TokenAt, noon.Add(time.Hour))
	same(t, "removed", after(UpdateOp("g", "k", MemberChange{Token: new("")})).Token, "")
}

// addresser takes every frame for a message.
type addresser struct {
	Dialect
	Addresser
}

func (addresser) Name() string                        { return "" }
func (a addresser) Features() Features                { return Features{Addresser: a} }
func (addresser) Recipient(gateway.FrameEvent) string { return "to" }

func TestWhichConnectionIsCached(t *testing.T) {
	for name, x := range map[string]struct {
		change func(*Conn, *Env, *Limits)
		takes  bool
	}{
		"authenticated": {func(*Conn, *Env, *Limits) {}, true},
		"without limits": {func(_ *Conn, env *Env, l *Limits) {
			env.ConnRecordTTL = 0
			*l = Limits{}
		}, true},
		"not authenticated": {func(c *Conn, _ *Env, _ *Limits) { c.Authenticated = false }, false},
		"before its turn":   {func(c *Conn, _ *Env, _ *Limits) { c.predecessor = "old" }, false},
		"lost":              {func(c *Conn, _ *Env, _ *Limits) { c.memberLeft = true }, false},
		"expired":           {func(c *Conn, _ *Env, _ *Limits) { c.At = noon.Add(-time.Hour) }, false},
		"flooding":          {func(c *Conn, _ *Env, _ *Limits) { c.windows[messageBudget].N = 9 }, false},
	} {
		c := &Conn{ID: "c", Group: "g", Authenticated: true, At: noon}
		env := &Env{Distributed: true, ConnRecordTTL: time.Hour}
		limits := Limits{MessagesPerMinute: 9}
		x.change(c, env, &limits)
		r := bare(env, limits)
		r.Protocols.Add(addresser{})
		rt := r.Runtime.(*lambda)
		rt.frameHandled(c)
		rt.frameHandled(&Conn{ID: "other", Group: "g", Authenticated: true})
		c, _, _ = rt.cachedRoute(gateway.FrameEvent{Conn: "c"})
		same(t, name, c != nil, x.takes)
		same(t, "a record that was not read is saved", c != nil && r.Conns.Save(t.Context(), c) == nil, false)
		c, _, _ = rt.cachedRoute(gateway.FrameEvent{Conn: "c"})
		same(t, "after a frame that has failed", c, nil)
	}
}

// Without acknowledged delivery, a frame of a batch needs the current list of handled frames, which another process may
// have extended.
func TestBatchedPlainFrameBypassesTheCache(t *testing.T) {
	for name, e := range map[string]gateway.FrameEvent{
		"followed":    {Conn: "c", Followed: true},
		"redelivered": {Conn: "c", Redelivered: true},
	} {
		for _, acks := range []bool{false, true} {
			r := bare(&Env{Distributed: true}, Limits{})
			r.Protocols.Add(addresser{})
			rt := r.Runtime.(*lambda)
			rt.frameHandled(&Conn{ID: "c", Group: "g", Authenticated: true, acks: acks})
			c, _, _ := rt.cachedRoute(e)
			same(t, "a "+name+" frame uses the cached record", c != nil, acks)
		}
	}
}

func TestMembersThatWereReadAheadServeOnce(t *testing.T) {
	r := bare(&Env{}, Limits{})
	c := &Conn{Group: "g", prefetched: &prefetchedMembers{"to", []table.Item{{}, {Attrs: table.Attrs{}}}}}
	finds := func(key string) bool { _, other, _ := r.Members.SelfAnd(t.Context(), c, key); return other != nil }
	same(t, "found", []bool{finds("another"), finds("to"), finds("to")}, []bool{false, true, false})
}

// A second release would let a third handler in beside the second.
func TestMemberOfAnEndedConnectionIsReleasedOnce(t *testing.T) {
	releases := 0
	_, release, _ := readLocked(func() { releases++ }, func() (*Conn, error) { return nil, nil })
	release()
	same(t, "releases", releases, 1)
}
