package relay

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

func bare(o Options) *Relay {
	o.Now, o.NewID = func() time.Time { return noon }, func() string { return "id" }
	o.Table, o.Random, o.Locks = mem.New(o.Now), strings.NewReader(strings.Repeat("r", 200)), 1
	return New(o)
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

func TestJoinWaitsForTheConnectionBefore(t *testing.T) {
	for _, x := range [][3]gateway.Conn{{"old", "older", "old"}, {"", "old", "old"}, {"", "c", "noted"}, {"c", "older", "noted"}} {
		c := &Conn{ID: "c", after: "noted", memberLeft: true, Drain: Drain{1, 1}}
		c.joins(&Member{Conn: x[0], attrs: table.Attrs{attrLeft: table.String(string(x[1]))}})
		same(t, fmt.Sprint(x), c, &Conn{ID: "c", after: x[2], Epoch: 1})
	}
}

func TestEndedConnectionLeavesNothingInMemory(t *testing.T) {
	r, c := bare(Options{}), &Conn{ID: "c"}
	r.addresses.came(c.ID, netip.IPv6Loopback())
	r.unsaved.turnCame(c.ID)
	r.TakeMessageOf(t.Context(), c, 1)
	r.deleteConn(t.Context(), c.ID)
	fresh, _ := r.TakeMessageOf(t.Context(), c, 1)
	same(t, "left", []any{len(r.addresses.of), len(r.unsaved.of), fresh}, []any{0, 0, true})
}

func TestUnsavedCountsBeginWithTheirWindow(t *testing.T) {
	var u unsaved
	c := &Conn{ID: "c"}
	u.count(windowName{c.ID, true}, noon, false)
	u.count(windowName{c.ID, true}, noon.Add(time.Hour), false)
	u.complete(c)
	same(t, "control frames", c.control.N, 1)
}

func TestRefusalsAreSaidAgainInTime(t *testing.T) {
	var a asking
	var log bytes.Buffer
	f := bare(Options{Log: slog.New(slog.NewTextHandler(&log, nil))}).observe
	for _, x := range []struct {
		periods time.Duration
		said    bool
	}{{0, true}, {0, false}, {1, true}, {-1, true}} { // the last is a clock that was set back
		same(t, "a newcomer", a.note("a", "", noon.Add(x.periods*askAgain), true), x.said)
		log.Reset()
		f.now = func() time.Time { return noon.Add(x.periods * time.Minute) }
		f.Refused("d", "rate_limited")
		f.Authenticated("d", "r", "rate_limited")
		same(t, "a connection", strings.Contains(log.String(), "connection to d"), x.said)
		same(t, "an authentication", strings.Contains(log.String(), "authentication as r"), x.said)
	}
	for i := range 20 {
		a.note(fmt.Sprint(i), "", noon.Add(-time.Duration(i)), true)
	}
	for i, x := range a.all()[:20] {
		same(t, "the order of newcomers", x.ID, fmt.Sprint(i))
	}
}

func TestOneWatchAndOneWakeForASilence(t *testing.T) {
	var s silences
	begins := func(d time.Duration) bool { return s.begins("c", silence{since: noon.Add(d)}) }
	same(t, "watches", []bool{s.watch("c"), s.watch("c")}, []bool{true, false})
	same(t, "wakes", []bool{begins(0), begins(time.Second - 1), begins(time.Second)}, []bool{true, false, true})
}

func TestJitterAndLooksStayInTheirTime(t *testing.T) {
	r := bare(Options{})
	if d := r.jitter(time.Second); d <= 0 || d >= time.Second || r.jitter(0) != 0 {
		t.Error("jitter of", d)
	}
	for i := range 20 {
		if d := nextLook(noon, fmt.Sprint(i)).Sub(noon); d <= 0 || d > lookEvery {
			t.Error("the next look is in", d)
		}
	}
}

func TestSharesOfTheRoomAreExact(t *testing.T) {
	s, ctx, ip := NewSpace(nil), t.Context(), netip.IPv6Loopback()
	r := bare(Options{Space: s})
	fits := func(group string, c gateway.Conn, most int) {
		t.Helper()
		same(t, group, []bool{r.RoomFor(ctx, group, c, most) == nil, NoRoom(r.RoomFor(ctx, group, c, most+1))}, []bool{true, true})
	}
	s.Measure(func() (int64, int64) { return 5, 0 })
	same(t, "without a ceiling", r.RoomFor(ctx, "d/a", "", 1), nil)
	s.Measure(func() (int64, int64) { return 600, 1000 })
	r.addresses.came("c", ip)
	r.Began("d/empty", ip)
	s.Account("g/d/a", 10)
	s.Account("g/d/b", 30)
	fits("d/a", "", 90)
	fits("d/b", "", 70)
	r.BeganOn("d/b", &Conn{ID: "c"})
	fits("d/a", "c", 60)
	old := r.RootOp("d/a", "g", "root")
	delete(old.Set, attrBegan)
	r.table.Write(ctx, old)
	fits("d/a", "c", 60) // its root is gone
	r.table.Write(ctx, (&Member{Group: "d/a", Key: "root"}).WriteOp(table.Attrs{attrEpoch: table.Number(historyEpoch)}))
	fits("d/a", "c", 160)
	s.Account("g/d/b", 60)
	same(t, "room for an address that has its share", r.RoomForNew(ip), false)
	s.Account("g/d/b", -95)
	fits("d/a", "c", 190)
	same(t, "the address holds", s.from[addressOf(ip)].bytes, 10)
	s.Account("g/d/a", -10)
	same(t, "left", len(s.from)+len(s.held), 0)
}

func TestNearlyFullIsSaidOnce(t *testing.T) {
	var log bytes.Buffer
	s := NewSpace(slog.New(slog.NewTextHandler(&log, nil)))
	for _, x := range [][2]int64{{79, 0}, {80, 1}, {90, 1}, {70, 1}, {80, 1}, {69, 1}, {80, 2}} {
		s.Measure(func() (int64, int64) { return x[0], 100 })
		same(t, "room", s.newFrom(netip.Prefix{}), x[0] < 80)
		same(t, "warnings", int64(strings.Count(log.String(), "\n")), x[1])
	}
}

func TestBodyOfARefusal(t *testing.T) {
	same(t, "for good", string(Refuse(404, "c", "m", 0).Body), `{"error":"c","message":"m"}`)
	same(t, "for now", string(Refuse(429, "c", "m", time.Second).Body), `{"error":"c","message":"m","retry_after_ms":1000,"retryable":true}`)
}

func TestTokenComesAndGoesWithItsTime(t *testing.T) {
	r, ctx := bare(Options{}), t.Context()
	after := func(op table.Op) *Member {
		r.table.Write(ctx, op)
		m, _ := r.GetMember(ctx, "g", "k")
		return m
	}
	m := after(r.CreateOp("g", "k", NewMember{Token: "a", TokenAt: noon, Platform: 1}))
	same(t, "created", m.TokenAt, noon)
	same(t, "as the operator sees it", m.Peer(), Peer{ID: "k", Seen: noon, Push: "ios"})
	same(t, "changed", after(UpdateOp("g", "k", MemberChange{Token: new("b"), TokenAt: noon.Add(day)})).TokenAt, noon.Add(day))
	same(t, "removed", after(UpdateOp("g", "k", MemberChange{Token: new("")})).Token, "")
	after(updateWake(m, noon, true))
	same(t, "a wake waits", after(updateWake(m, noon, false)).wakeWaits(), false)
}

// addresser takes every frame for a message.
type addresser struct {
	Dialect
	Addresser
}

func (addresser) Name() string                        { return "" }
func (addresser) Recipient(gateway.FrameEvent) string { return "to" }

func TestWhichConnectionTakesTheShortcut(t *testing.T) {
	for name, x := range map[string]struct {
		change func(*Conn, *Options)
		takes  bool
	}{
		"admitted":        {func(*Conn, *Options) {}, true},
		"without limits":  {func(_ *Conn, o *Options) { o.ConnRecordTTL, o.Limits = 0, Limits{} }, true},
		"not admitted":    {func(c *Conn, _ *Options) { c.Admitted = false }, false},
		"before its turn": {func(c *Conn, _ *Options) { c.after = "old" }, false},
		"lost":            {func(c *Conn, _ *Options) { c.memberLeft = true }, false},
		"expired":         {func(c *Conn, _ *Options) { c.At = noon.Add(-time.Hour) }, false},
		"flooding":        {func(c *Conn, _ *Options) { c.messages.N = 9 }, false},
	} {
		c, o := &Conn{ID: "c", Group: "g", Admitted: true, At: noon}, Options{Distributed: true, ConnRecordTTL: time.Hour, Limits: Limits{MessagesPerMinute: 9}}
		x.change(c, &o)
		r := bare(o)
		r.Use(addresser{})
		r.remember(addresser{}, c)
		r.remember(addresser{}, &Conn{ID: "other", Group: "g", Admitted: true})
		c, _, _ = r.recall(gateway.FrameEvent{Conn: "c"})
		same(t, name, c != nil, x.takes)
		same(t, "a record that was not read is saved", c != nil && r.SaveConn(t.Context(), c) == nil, false)
		c, _, _ = r.recall(gateway.FrameEvent{Conn: "c"})
		same(t, "after a frame that has failed", c, nil)
	}
}

func TestMembersThatWereReadAheadServeOnce(t *testing.T) {
	r, c := bare(Options{}), &Conn{Group: "g", ahead: &membersAhead{"to", []table.Item{{}, {Attrs: table.Attrs{}}}}}
	finds := func(key string) bool { _, other, _ := r.SelfAnd(t.Context(), c, key); return other != nil }
	same(t, "found", []bool{finds("another"), finds("to"), finds("to")}, []bool{false, true, false})
}

// A second release would let a third handler in beside the second.
func TestMemberOfAnEndedConnectionIsReleasedOnce(t *testing.T) {
	releases := 0
	_, release, _ := readHeld(func() { releases++ }, func() (*Conn, error) { return nil, nil })
	release()
	same(t, "releases", releases, 1)
}
