package agentknock

import (
	"errors"
	"testing"

	"blindpost/shared/table"
)

// A window is the flow-control state of a device's connection. It lists the frames that the device has
// not acknowledged, and is kept in memory or, on Lambda, in the table.

func mustLoadWindow(t *testing.T, p *phone) *window {
	t.Helper()
	w, err := p.knock.outbox.windows.load(t.Context(), p.conn)
	if err != nil {
		t.Fatal(err)
	}
	return w
}

func TestWindowChangesOnlyWhenSaved(t *testing.T) {
	inBothModes(t, func(t *testing.T, functions bool) {
		p := newPhone(t, functions)
		id := p.asks(1)[0]
		first, second := mustLoadWindow(t, p), mustLoadWindow(t, p)
		first.conn = p.conn
		second.conn = p.conn
		first.ack(id, request)
		if mustLoadWindow(t, p).find(id, request) == nil {
			t.Error("a change shows before it is saved")
		}
		windows := p.knock.outbox.windows
		if err := windows.save(t.Context(), first, false); err != nil {
			t.Fatal(err)
		}
		if err := windows.save(t.Context(), second, true); !errors.Is(err, table.ErrCondition) {
			t.Errorf("saving an outdated window returns %v, want ErrCondition", err)
		}
		if mustLoadWindow(t, p).find(id, request) != nil {
			t.Error("the saved change is lost")
		}
	})
}

func TestWindowEndsWithItsConnection(t *testing.T) {
	inBothModes(t, func(t *testing.T, functions bool) {
		p := newPhone(t, functions)
		p.asks(1)
		if mustLoadWindow(t, p) == nil {
			t.Fatal("a connected device has no window")
		}
		p.hangUp(p.conn)
		p.settle()
		if w := mustLoadWindow(t, p); w != nil {
			t.Errorf("the window is left: %+v", w)
		}
	})
}

// Functions of two versions share windows during a deployment.
func TestStoredWindowKeepsItsForm(t *testing.T) {
	const stored = `{"f":[{"t":1,"i":"A","k":"request","c":2,"s":3,"u":true,"g":true,"l":true,"n":true,"a":true}],` +
		`"o":["{}"],"w":true,"r":true,"a":4,"p":5,"j":6,"k":[7],"q":8}`
	p := newPhone(t, true)
	op := table.Op{Action: table.Update, Key: windowKey(p.conn), Set: table.Attrs{windowBody: table.Bytes([]byte(stored))}}
	if _, err := p.memory.Write(t.Context(), op); err != nil {
		t.Fatal(err)
	}
	w := mustLoadWindow(t, p)
	w.conn = p.conn
	if err := p.knock.outbox.windows.save(t.Context(), w, true); err != nil {
		t.Fatal(err)
	}
	if got := mustLoadWindow(t, p); got.version != w.version+1 || string(got.read) != stored {
		t.Errorf("version %d is written as version %d: %s, want the next version with the same JSON", w.version, got.version, got.read)
	}
}
