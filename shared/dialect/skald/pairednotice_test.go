package skald_test

import (
	"errors"
	"slices"
	"testing"

	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

func newDistributedRelay(t *testing.T) *testRelay {
	d := newTestRelayOver(t, func(inner table.Table) table.Table { return inner }, 0)
	d.noticeIDs = nil
	return d
}

// failAfterNotice runs a pairing's Auth, which posts the agent's notice and then fails to answer the phone.
func (d *testRelay) failAfterNotice(w *testPeer, id string, auth *skaldpb.RelayFrame) {
	d.t.Helper()
	d.onPost = func(f *skaldpb.RelayFrame) error {
		if f.GetAuthOk() != nil {
			return errors.New("the front has failed")
		}
		return nil
	}
	if _, err := d.r.Frame(d.t.Context(), gateway.FrameEvent{Conn: w.conn, ID: id, Data: rawpeer.Marshal(auth)}); err == nil {
		d.t.Fatal("the first run has not failed")
	}
	d.onPost = nil
}

// The binary front drops a ClientPaired whose OnceID it has seen, so every run of one Auth must use the same id.
func TestRetriedPairingKeepsTheIDOfItsNotice(t *testing.T) {
	for name, between := range map[string]func(*testRelay){
		"at once":                         func(*testRelay) {},
		"after the window has closed":     func(d *testRelay) { d.send(d.agent, rawpeer.PairingStop()) },
		"after the token was given again": func(d *testRelay) { d.send(d.agent, rawpeer.PairingStart(d.token, 0)) },
	} {
		t.Run(name, func(t *testing.T) {
			d := newDistributedRelay(t)
			phone := d.newPeer()
			auth := d.auth(phone, 2, d.token)
			d.failAfterNotice(phone, "auth", auth)
			between(d)
			d.deliver(phone, "auth", auth)
			if ids := d.noticeIDs; len(ids) != 2 || ids[0] == 0 || ids[1] != ids[0] {
				t.Errorf("the notices have the ids %v, want the same id twice, and not 0", ids)
			}
			if got := d.got[phone.conn]; len(got) != 1 || got[0].GetAuthOk() == nil {
				t.Errorf("the second run is answered with %v, want AuthOk", got)
			}
		})
	}
}

func TestPairingAgainGivesTheNoticeANewID(t *testing.T) {
	d := newDistributedRelay(t)
	phone := d.newPeer()
	d.deliver(phone, "first", d.auth(phone, 2, d.token))
	d.openWindow()
	d.connect(phone)
	d.deliver(phone, "second", d.auth(phone, 2, d.token))
	if ids := d.noticeIDs; len(ids) != 2 || ids[0] == ids[1] || slices.Contains(ids, 0) {
		t.Errorf("the notices have the ids %v, want two different ones, and not 0", ids)
	}
}
