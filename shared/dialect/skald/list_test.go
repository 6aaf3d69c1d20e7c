package skald_test

import (
	"slices"
	"testing"
	"time"

	"blindpost/internal/test/skald/rawpeer"
	"blindpost/internal/test/util/faulty"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// newCrashingRelay makes a relay whose transactions for a list have at most step operations.
func newCrashingRelay(t *testing.T, step int) (*testRelay, *faulty.Crash) {
	crash := new(faulty.Crash)
	wrap := func(next table.Table) table.Table { return &faulty.Table{Table: next, Around: crash.Around} }
	return newTestRelayOver(t, wrap, step), crash
}

// An Authorize that needs several transactions (a long list) must be atomic. The test revokes all clients and
// crashes the handler at write n, for every n, both before and after that write takes effect. Then either all
// clients or none must be able to connect. After the frame is redelivered, the revocation must be complete.
func TestFunctionDiesDuringALongList(t *testing.T) {
	for _, done := range []bool{false, true} {
		none := 0
		all := 0
		for n := 1; ; n++ {
			d, crash := newCrashingRelay(t, 5)
			phones := []*testPeer{d.phone}
			list := [][]byte{d.phone.Pub}
			for range 5 {
				d.openWindow()
				w := d.newPeer()
				d.send(w, d.auth(w, 2, d.token))
				phones = append(phones, w)
				list = append(list, w.Pub)
			}
			d.now = d.now.Add(2 * time.Minute)
			d.send(d.agent, rawpeer.Authorize(list...))
			e := gateway.FrameEvent{ID: "the list", Data: rawpeer.Marshal(rawpeer.Authorize()), Conn: d.agent.conn, At: d.now}
			crash.At(n, done)
			before := len(d.got[d.agent.conn])
			_, err := d.r.Frame(t.Context(), e)
			died := crash.Restart()
			if died != (err != nil) {
				t.Fatalf("write %d: died %t, and the handler says %v; want an error only after a crash", n, died, err)
			}
			in := 0
			for _, w := range phones {
				d.connect(w)
				d.send(w, d.auth(w, 1, nil))
				if d.got[w.conn][0].GetAuthOk() != nil {
					in++
				}
			}
			switch in {
			case 0:
				none++
			case len(phones):
				all++
			default:
				t.Errorf("write %d, done %t: %d of %d are authorised; want all or none", n, done, in, len(phones))
			}
			if !died {
				break
			}
			d.event(d.agent, e)
			if said := d.got[d.agent.conn][before:]; !slices.ContainsFunc(said, func(f *skaldpb.RelayFrame) bool {
				return f.GetAuthorizeOk() != nil && f.GetAuthorizeOk().GetAuthorized() == 0
			}) {
				t.Errorf("write %d, done %t: the agent hears %v; want AuthorizeOk with 0 clients", n, done, said)
			}
			d.connect(d.phone)
			d.send(d.phone, d.auth(d.phone, 1, nil))
			if d.got[d.phone.conn][0].GetAuthOk() != nil {
				t.Errorf("write %d, done %t: a client that was revoked is let in", n, done)
			}
		}
		if none < 3 || all == 0 {
			t.Errorf("done %t: the list was in force %d times, and not %d times; want at least 3 and 1", done, none, all)
		}
	}
}

// A long list replaces one phone by another, and its function dies at each write in turn. Exactly
// one of the two gets in.
func TestLongListLetsInWhenItShutsOut(t *testing.T) {
	for n, died := 1, true; died; n++ {
		d, crash := newCrashingRelay(t, 3)
		d.openWindow()
		pending := d.newPeer()
		d.send(pending, d.auth(pending, 2, d.token))
		crash.At(n, true)
		_, err := d.r.Frame(t.Context(), gateway.FrameEvent{ID: "the list", Data: rawpeer.Marshal(rawpeer.Authorize(pending.Pub)), Conn: d.agent.conn, At: d.now})
		died = crash.Restart()
		if !died && err != nil {
			t.Fatal(err)
		}
		getsIn := func(w *testPeer) bool {
			d.connect(w)
			d.send(w, d.auth(w, 1, nil))
			return d.got[w.conn][0].GetAuthOk() != nil
		}
		if old := getsIn(d.phone); old == getsIn(pending) {
			t.Errorf("crash at write %d: Auth succeeded = %t for both phones; want exactly one to succeed", n, old)
		}
	}
}
