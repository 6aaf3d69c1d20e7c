package sim

import (
	"time"

	"blindpost/internal/test/engine"
	"blindpost/shared/table"
)

// windowWritten checks handler t's write to a pairing window, the period in which one token may pair one
// phone. A Put opens the window, a Delete closes it, and an Update uses up its token.
func (w *world) windowWritten(t *engine.Task, group string, o *table.Op) {
	ns := w.spaceOf(group)
	if ns == nil {
		w.e.Violate(propPairing, "%v: a window in no namespace", t)
		return
	}
	switch o.Action {
	case table.Put, table.Delete:
		for _, win := range ns.windows {
			win.open = false
		}
		if s := frameOf(t); o.Action == table.Put && s != nil && s.window != nil {
			win := s.window
			ttl := time.Duration(win.ttl) * time.Second
			if ttl == 0 {
				ttl = 300 * time.Second
			}
			// The handler read the clock at some time between its start and now, so the expiry lies between soonest and
			// expires.
			win.open = true
			win.used = false
			win.connection = connectionOf(t)
			win.soonest = t.At.Add(ttl)
			win.expires = w.e.Now().Add(ttl)
			if win.expires.Before(win.soonest) {
				win.soonest, win.expires = win.expires, win.soonest
			}
		}
	case table.Update:
		win := ns.openWindow()
		switch s := frameOf(t); {
		case win == nil:
			w.e.Violate(propPairing, "%v is let in although no window is open", t)
		case win.used:
			w.e.Violate(propPairing, "%v is let in with a token that is used", t)
		// The handler has looked at the clock before it writes, and the table counts in whole seconds.
		case !w.e.Now().Before(win.expires) && (!t.At.Before(win.expires) || !w.e.Now().Before(table.RoundExpires(win.expires))):
			w.e.Violate(propPairing, "%v is let in with a token that has expired", t)
		case s == nil || s.window != win:
			w.e.Violate(propPairing, "%v is let in with another token than that of the window", t)
		default:
			win.used = true
			win.admitted[connectionOf(t)] = true
		}
	}
}

// openWindow returns the window of a namespace that is open as far as the relay knows, used or not.
func (ns *namespace) openWindow() *pairingWindow {
	for _, win := range ns.windows {
		if win.open {
			return win
		}
	}
	return nil
}
