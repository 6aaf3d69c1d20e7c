package aelos

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/internal/core"
)

// A viewer whose network has vanished holds its seat until somebody notices. When its user
// comes again and all seats are taken, the seats of that user are asked whether somebody is
// there: each gets the protocol's own ping. The newcomer gets the first that stays silent.
//
// What counts as a word of the peer depends on the front. Our own sends a ping of WebSocket
// behind a message with a mark, and its Stat says whether anything was read since. Another
// front sees no pongs, and its Stat may count what it has sent itself; there only a frame
// counts, as the pong of the protocol is one.

// The newcomer waits in a job and not in its handler: where frames come in batches, all whose frames
// came with its hello would wait too, the answers of those that are asked among them.

const (
	// seatPatience is how long a viewer may take to answer.
	seatPatience = 5 * time.Second
	// seatLook is how often is looked meanwhile whether there is a seat for the newcomer.
	seatLook = time.Second
	// seatsAsked is how often in a minute newcomers of one user have its seats asked.
	seatsAsked = 20
)

// newcomer waits for one of the seats of its user.
type newcomer struct {
	Conn  gateway.Conn `json:"c"`
	Seats []seat       `json:"s"`
	Looks int          `json:"n"`
}

// seat is that of a viewer that was asked whether it is there. Another newcomer may ask it
// again after it has answered; so a seat that is asked is not yet one that was silent.
type seat struct {
	Conn  gateway.Conn `json:"c"`
	Asked string       `json:"k"`           // of the viewer, when this newcomer asked
	Last  *time.Time   `json:"l,omitempty"` // what the front knew of its last word before, nil where only frames count
}

// askForSeat has the seats of a user asked for a newcomer. It reports false if there are none,
// or they have been asked too often.
func (ah *attacher) askForSeat(ctx context.Context, c *core.Conn, p private) (bool, error) {
	if !ah.limiter.within(rateSeats, p.group+p.sub, seatsAsked) {
		return false, nil
	}
	all, err := ah.askSeats(ctx, p)
	if err != nil || len(all) == 0 {
		return false, err
	}
	return true, ah.lookLater(ctx, newcomer{Conn: c.ID, Seats: all})
}

func (ah *attacher) lookLater(ctx context.Context, n newcomer) error {
	body, err := json.Marshal(n)
	if err != nil {
		return fmt.Errorf("failed to encode a newcomer: %w", err)
	}
	return ah.core.Jobs.Schedule(ctx, ah, jobSeat, body, ah.core.Now().Add(seatLook))
}

// lookForSeat gives a newcomer a seat that has become free, or after seatPatience one that is
// still silent. When none is silent any more it is refused.
func (ah *attacher) lookForSeat(ctx context.Context, n newcomer) error {
	c, err := ah.core.Conns.Load(ctx, n.Conn)
	if err != nil || c == nil {
		return err // it has left
	}
	p, _ := privateOf(c)
	full, err := ah.addViewer(ctx, c, p, seat{})
	if err != nil {
		return err
	}
	if full != "" {
		silent, err := ah.silentSeats(ctx, p, n.Seats)
		if err != nil {
			return err
		}
		if n.Looks++; len(silent) > 0 && time.Duration(n.Looks)*seatLook < seatPatience {
			return ah.lookLater(ctx, n)
		}
		for _, old := range silent {
			if full, err = ah.addViewer(ctx, c, p, old); err != nil {
				return err
			}
			if full == "" {
				break
			}
		}
	}
	return ah.seated(ctx, c, p, full)
}

// askSeats asks the viewers of a user.
func (ah *attacher) askSeats(ctx context.Context, p private) (all []seat, _ error) {
	r, _, err := ah.rosters.change(ctx, p.group, func(r *roster) (changed bool) {
		for i := range r.Viewers {
			if v := &r.Viewers[i]; v.Sub == p.sub && v.Asked == "" {
				v.Asked, changed = r.version, true
			}
		}
		return changed
	})
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for i := range r.Viewers {
		v := &r.Viewers[i]
		if v.Sub != p.sub || v.Said == saidNothing { // the latter has just come
			continue
		}
		wg.Go(func() {
			last, failed := ah.askSeat(ctx, v.Conn)
			if errors.Is(failed, gateway.ErrGone) {
				failed = ah.settler.lost(ctx, p.group, v.Conn)
			} else if failed == nil {
				mu.Lock()
				defer mu.Unlock()
				all = append(all, seat{Conn: v.Conn, Asked: v.Asked, Last: last})
				return
			}
			// Who cannot be asked is not silent.
			if failed != nil {
				ah.core.Log.WarnContext(ctx, "a viewer could not be asked whether it is there", "error", failed)
			}
		})
	}
	wg.Wait()
	return all, nil
}

// askSeat asks one and returns when it has said its last word, nil if that cannot be known.
func (ah *attacher) askSeat(ctx context.Context, c gateway.Conn) (*time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, postTime)
	defer cancel()
	before, err := ah.core.Front.Stat(ctx, c)
	if err != nil {
		return nil, err
	}
	f, err := encode(bareFrame{T: typePing})
	if err != nil {
		return nil, err
	}
	outcome, err := ah.core.Front.Post(ctx, c, gateway.Message{Data: f.Data, Text: true, Mark: 1})
	if err != nil || outcome != gateway.Pending {
		return nil, err
	}
	return &before.LastActiveAt, nil
}

// silentSeats are those of the viewers that have said nothing since they were asked, those
// that came first in front.
func (ah *attacher) silentSeats(ctx context.Context, p private, all []seat) (silent []seat, _ error) {
	r, err := ah.rosters.look(ctx, p.group)
	if err != nil {
		return nil, err
	}
	for i := range r.Viewers {
		v := &r.Viewers[i]
		n := slices.IndexFunc(all, func(s seat) bool { return s.Conn == v.Conn })
		if n < 0 || v.Asked != all[n].Asked {
			continue
		}
		if last := all[n].Last; last != nil {
			now, err := ah.core.Front.Stat(ctx, v.Conn)
			if err == nil && !now.LastActiveAt.Equal(*last) {
				continue
			}
			if err != nil && !errors.Is(err, gateway.ErrGone) {
				return nil, err
			}
		}
		silent = append(silent, all[n])
	}
	return silent, nil
}

// heard notes that a viewer that was asked whether it is there has said something.
func (ah *attacher) heard(ctx context.Context, r *roster, c gateway.Conn) error {
	_, _, err := ah.rosters.change(ctx, r.group, func(r *roster) bool {
		v := r.byConn(c)
		if v == nil || v.Asked == "" {
			return false
		}
		v.Asked = ""
		return true
	})
	return err
}

// full reports whether there is no seat for one more viewer of a user.
func (ah *attacher) full(r *roster, sub string) bool {
	l := ah.lim()
	return int64(len(r.Viewers)) >= l.MaxViewers || l.MaxViewersPerSub > 0 && r.viewersOf(sub) >= l.MaxViewersPerSub
}
