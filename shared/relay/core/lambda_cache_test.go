package core

import (
	"testing"
	"time"

	"blindpost/shared/gateway"
)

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
