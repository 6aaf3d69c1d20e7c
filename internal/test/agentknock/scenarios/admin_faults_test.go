package scenarios

import (
	"errors"
	"strings"
	"testing"

	"blindpost/internal/test/bubble"
	"blindpost/shared/relay/admin"
	"blindpost/shared/table"
)

// waiting makes an offline device with two waiting requests, and returns an admin request that names
// the device and its client.
func (w *world) waiting() admin.Request {
	device, deviceConn, m := w.pair()
	deviceConn.Close()
	w.Settle()
	c := device.dial(m)
	c.publish(m.ID, newID())
	c.publish(m.ID, newID())
	w.Settle()
	return admin.Request{ID: device.group(), Peer: m.ID}
}

// itemsOfDevices are the clients, counters, exchanges and payloads of all devices.
func (w *world) itemsOfDevices() (all []table.Item) {
	w.must(w.Node.Database().Scan(w.T.Context(), "ak/", func(it table.Item) error {
		all = append(all, it)
		return nil
	}))
	return all
}

// An admin command that is killed at any step takes full effect when it is run again.
func TestAdmin_Killed(t *testing.T) {
	for name, c := range map[string]struct {
		do   bubble.Command
		done func(*world, admin.Group) bool
	}{
		"revoke": {(*admin.Admin).Revoke, func(_ *world, g admin.Group) bool { return g.Waiting == 0 && g.Who[1].State == "revoked" }},
		"purge":  {(*admin.Admin).Purge, func(_ *world, g admin.Group) bool { return g.Waiting == 0 && g.Who[1].State == "active" }},
		"forget": {(*admin.Admin).Forget, func(w *world, g admin.Group) bool { return g.ID == "" && len(w.itemsOfDevices()) == 0 }},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, w *world) {
				w.KillAtEachStep(c.do, func() (admin.Request, func()) {
					r := w.waiting()
					return r, func() {
						if g, err := w.operator().Show(t.Context(), r); (err != nil && !errors.Is(err, admin.ErrNobody)) || !c.done(w, g) {
							t.Errorf("Show = %+v, %v, want the command to have taken full effect", g, err)
						}
					}
				})
			})
		})
	}
}

// Check finds counters that are too low, and each missing part of an exchange.
func TestAdmin_CheckFinds(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.waiting()
		w.WantAgrees()
		write := func(op table.Op) {
			_, err := w.Node.Database().Write(t.Context(), op)
			w.must(err)
		}
		// The counters of open exchanges ("no") and bytes ("nb") still include the finished pairing.
		// Make them exact, so that subtracting 1 makes them too low.
		var open, bytes int64
		for _, it := range w.itemsOfDevices() {
			if strings.HasPrefix(it.Key.Sort, "o/") {
				open++
				bytes += it.Attrs["b"].Num()
			}
		}
		for _, it := range w.itemsOfDevices() {
			if _, counts := it.Attrs["no"]; counts {
				write(table.Op{Action: table.Update, Key: it.Key, Set: table.Attrs{"no": table.Number(open), "nb": table.Number(bytes)}})
			}
		}
		// Each case damages the items whose sort key starts with sort: it decrements the attribute
		// lower, or else deletes them. Check must report say. The items are then restored.
		for _, c := range []struct{ sort, lower, say string }{
			{"n", "no", "counts less than is stored, in item n"},
			{"c/", "nb", "counts less than is stored, in item c/"},
			{"n", "q", "was never assigned"},
			{"e/", "", "not stored as listed"},
			{"o/", "", "is not listed"},
			{"p/", "", "lacks the payload of a request"},
		} {
			items := w.itemsOfDevices()
			for _, it := range items {
				switch {
				case !strings.HasPrefix(it.Key.Sort, c.sort):
				case c.lower == "":
					write(table.Op{Action: table.Delete, Key: it.Key})
				default:
					write(table.Op{Action: table.Update, Key: it.Key, Add: map[string]int64{c.lower: -1}})
				}
			}
			if got, err := w.operator().Check(t.Context()); err != nil || len(got.Faults) != 1 || !strings.Contains(got.Faults[0], c.say) {
				t.Errorf("Check: want one fault with %q, got %q, %v", c.say, got.Faults, err)
			}
			for _, it := range items {
				write(table.Op{Action: table.Put, Key: it.Key, Set: it.Attrs, Expires: it.Expires})
			}
		}
		w.WantAgrees()
	})
}
