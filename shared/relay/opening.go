package relay

import (
	"context"
	"errors"
	"time"

	"blindpost/shared/gateway"
)

// A front calls a connection gone that is not open yet, and a dialect may admit a member
// during Connect. So a handler that is told that a connection is gone asks whether it may still open,
// and if so comes again. There is one answer to that, gateway.ErrNotOpen, and one way to come
// again: a job that ends with it runs again (see Job).

// openLater is when another job goes on after one that has waited in vain.
const openLater = time.Second

// Unopened makes gateway.ErrNotOpen of a front's ErrGone for a connection that may still open; other
// errors stay. began is when its Connect began; looked is a time not after the front was
// asked, because what the caller does in between may take any time.
func (r *Relay) Unopened(err error, id gateway.Conn, began, looked time.Time) error {
	if errors.Is(err, gateway.ErrGone) && r.mayOpen(id, began, looked) {
		return gateway.ErrNotOpen
	}
	return err
}

func (r *Relay) mayOpen(id gateway.Conn, began, looked time.Time) bool {
	if !r.distributed {
		return !r.front.Gone(id) // this front reports every end, and waits for a Connect without a limit
	}
	return gateway.MayOpen(began, looked)
}

func (r *Relay) mayBeOpening(ctx context.Context, id gateway.Conn, looked time.Time) (bool, error) {
	c, err := r.LoadConn(ctx, id)
	if err != nil || c == nil {
		return false, err
	}
	return r.mayOpen(id, c.At, looked), nil
}
