package skald

import (
	"context"
	"errors"
	"fmt"
)

// NotifyError says that the relay has not accepted a notification for one phone.
type NotifyError struct {
	Phone PublicKey
	Err   error // as of [Receipt.Wait]
}

func (e *NotifyError) Error() string { return fmt.Sprintf("not accepted for %v: %v", e.Phone, e.Err) }

func (e *NotifyError) Unwrap() error { return e.Err }

// Notify sends a notification to all phones. It returns nil only if the relay has accepted it for each
// of them. Once it was sent, the error joins a [NotifyError] for each phone that may miss it; with a relay
// that does not acknowledge, these wrap [ErrUnconfirmed]. An empty title is the Label.
func (in *Inbox) Notify(ctx context.Context, n Notification) error {
	setDefault(&n.Title, in.cfg.Label)
	p, err := in.agent.NewPayload(KindNotification, n)
	if err != nil {
		return err
	}
	if len(p.Body) > maxListSize { // it would go compressed, which not every phone reads
		return fmt.Errorf("%w: the notification takes %d bytes, at most %d", ErrTooLarge, len(p.Body), maxListSize)
	}
	phones := in.Phones()
	if len(phones) == 0 {
		return ErrNoPhone
	}
	// Not held while there is no connection: it would ring long after it was reported as failed.
	if err := in.Connect(ctx); err != nil {
		return err
	}
	ctx, done := in.untilOutage(ctx)
	defer done()
	receipts, errs := make([]*Receipt, len(phones)), make([]error, len(phones))
	for i, phone := range phones {
		receipts[i], errs[i] = in.agent.Submit(ctx, phone.Key, p, Expendable)
	}
	for i, r := range receipts {
		if r != nil {
			errs[i] = r.Wait(ctx)
		}
		if errs[i] != nil {
			errs[i] = &NotifyError{Phone: phones[i].Key, Err: errs[i]}
		}
	}
	return errors.Join(errs...)
}
