package aelos

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"blindpost/shared/gateway"
)

// One handler at a time may post updates to a boat and its viewers, under a lease that expires. These
// tests cover posts that are so slow that they arrive after the lease has expired. A tag is the id by
// which the boat knows a viewer.

// slowOnce delays the first post that contains text. The post still arrives. If lost is set, it is
// nevertheless reported as failed.
func (l *peerLink) slowOnce(text string, took time.Duration, lost bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var slow atomic.Bool
	l.posted = func(m gateway.Message) {
		l.loseAnswers(false)
		if bytes.Contains(m.Data, []byte(text)) && !slow.Swap(true) {
			time.Sleep(took)
			l.loseAnswers(lost)
		}
	}
}

// A handler posts so slowly that its lease runs out, and what it posts arrives after the
// posts of the next handler, which still has its lease when the first one returns. Each
// peer that got posts from both is told again.
func TestLateWordUnderTheNextLease(t *testing.T) {
	for _, lost := range []bool{false, true} {
		t.Run(fmt.Sprintf("lost=%t", lost), func(t *testing.T) {
			runScenario(t, func(w *world) {
				v, boat := w.dial(1), w.dial(2)
				v.slowOnce(offline, leaseTime+2*time.Second, lost)
				boat.slowOnce(typeWelcome, 5*time.Second, false)
				var wg sync.WaitGroup
				hello := func(l *peerLink, role string, claims jwt.MapClaims) {
					data := fmt.Appendf(nil, `{"t":"hello","proto":2,"role":%q,"token":%q}`, role, mint(t, secretA, claims))
					wg.Go(func() {
						if l.sendErr(data, true) != nil {
							time.Sleep(10 * time.Second)
							l.frame-- // reuse the frame's id, as a redelivery does
							l.deliver(l.event(data, true))
						}
					})
				}
				hello(v, "viewer", viewerClaims("org", "boat"))
				time.Sleep(time.Second)
				hello(boat, "boat", boatClaims("org", "boat"))
				wg.Wait()
				time.Sleep(time.Minute)
				got := v.got()
				if got[len(got)-1] != online {
					t.Errorf("the viewer received %s, want online last", got)
				}
				w.wantMatchesRoster(replayFrames(t, boat.got(), false))
			}, functions)
		})
	}
}

// A late post tells a boat of a viewer that it has already been told to forget. The boat must be told again.
func TestLateWordToABoatUnderTheNextLease(t *testing.T) {
	runScenario(t, func(w *world) {
		d := w.nodes[0].d
		left := tag{1}
		next := &lease{ID: "next", Until: time.Now().Add(leaseTime).UnixMilli()}
		now := &roster{
			group: groupOf("org", "boat"), Boat: &boat{Conn: "boat", Proto: 2, Welcome: true}, Told: []tag{left}, Lease: next,
		}
		if err := d.rosters.store(t.Context(), now); err != nil {
			t.Fatal(err)
		}
		late := &announcements{tried: []tag{left}}
		late.recordFailure("boat", errors.New("too late"))
		first := &roster{group: now.group, Lease: &lease{ID: "first"}}
		for _, err := range []error{
			d.settler.returnLease(t.Context(), first, late),
			d.settler.returnLease(t.Context(), now, &announcements{boat: "boat"}),
		} {
			if err != nil {
				t.Fatal(err)
			}
		}
		r := w.roster("org", "boat")
		if _, detach := r.deltas(nil); !slices.Contains(detach, left) || r.settled(time.Now()) || r.Lease != nil {
			t.Errorf("the boat is told to forget %v, lease %v, want the departed viewer, no lease and an unsettled roster", detach, r.Lease)
		}
	})
}

// A late post can put the tag of a connected viewer among those that the boat's next connection
// should forget. The boat must not be told to forget that tag.
func TestTagThatIsForgottenAndPresent(t *testing.T) {
	present := tag{1}
	r := &roster{Boat: &boat{Conn: "boat", Proto: 2}, Viewers: []viewer{{Tag: present, Said: saidOnline}}}
	r.addForgotten([]tag{present}, time.Now())
	if attach, detach := r.deltas(r.welcomed()); !slices.Equal(attach, []tag{present}) || len(detach) > 0 {
		t.Errorf("the boat is told to attach %v and to detach %v, want only the connected viewer attached", attach, detach)
	}
}

// The posts to a viewer are slow and then fail, so the lease expires before the boat that just sent
// hello is served. The hello fails and is retried. Nothing may be posted to the boat before its
// welcome.
func TestViewerThatTakesTheTurnOfTheBoat(t *testing.T) {
	for _, one := range []bool{true, false} {
		t.Run(fmt.Sprintf("one process: %t", one), func(t *testing.T) {
			runScenario(t, func(w *world) {
				v, boat := w.dial(), w.dial()
				v.slowOnce("boat-status", leaseTime, true)
				joins := func(r *roster) bool { // a hello whose handler stalls after joining the roster
					r.Viewers = append(r.Viewers, viewer{Tag: tag{1}, Conn: v.id, Proto: 2})
					return true
				}
				if _, _, err := w.nodes[0].d.rosters.change(context.Background(), groupOf("org", "boat"), joins); err != nil {
					t.Fatal(err)
				}
				hello := boat.event(fmt.Appendf(nil, `{"t":"hello","proto":2,"role":"boat","token":%q}`, mint(t, secretA, boatClaims("org", "boat"))), true)
				_, err := w.nodes[0].core.Frame(context.Background(), hello)
				got := boat.got()
				if err == nil && len(got) == 0 {
					t.Error("Frame(hello) = nil and the boat received nothing, want a welcome or an error")
				}
				if _, err = w.nodes[0].core.Frame(context.Background(), hello); err != nil {
					t.Error(err)
				}
				got = append(got, boat.got()...)
				if len(got) == 0 || got[0] != welcome2 {
					t.Errorf("the boat received %q, want welcome first", got)
				}
			}, func(o *worldOptions) {
				o.idle = true // so that the hello timeout does not close the viewer
				if !one {
					functions(o)
				}
			})
		})
	}
}
