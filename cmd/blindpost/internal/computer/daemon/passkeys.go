package daemon

import (
	"context"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
)

// AddPasskey has a phone make a passkey, and pins it if confirm says so. It calls asked when nothing stands
// in the way of asking the phone. The context of confirm ends with the call.
func (c Client) AddPasskey(ctx context.Context, phone string, warn func(ipc.Warning), asked func(), confirm func(context.Context, ipc.Enrolment) bool) error {
	o := Options{Phones: []string{phone}, Warn: warn}
	call := &ipc.AddPasskeyCall{CallHeader: o.header(AnswerTime), Delivery: o.delivery(), PasskeyOf: phone}
	conn, err := c.open(ctx, call)
	if err != nil {
		return err
	}
	defer conn.close()
	for {
		r, err := conn.next()
		switch {
		case err != nil:
			return sayIfUnknown(err)
		case r.Done:
			return nil
		case r.Warning != nil:
			call.Warn(*r.Warning)
		case r.Phone != "":
			asked()
		case r.Enrolment != nil:
			asking, cancel := context.WithDeadline(ctx, call.Deadline)
			_ = conn.send(ipc.Verdict{Allow: confirm(asking, *r.Enrolment)}) // the next line says what has happened
			cancel()
		}
	}
}

// RemovePasskey unpins the passkey of a phone.
func (c Client) RemovePasskey(ctx context.Context, phone string) error {
	_, err := c.do(ctx, &ipc.RemovePasskeyCall{CallHeader: ipc.Within(controlTimeout), PasskeyOf: phone})
	return err
}
