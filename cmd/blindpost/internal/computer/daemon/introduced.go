package daemon

import (
	"context"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
)

// PairIntroduced pairs this computer with an introduced phone. Unless the phone is paired already, it calls opened with
// the token of the pairing window. No other phone can pair from then on until it returns.
func (c Client) PairIntroduced(ctx context.Context, in ipc.Introduction, opened func(token string) error) error {
	p, err := c.place()
	if err != nil {
		return err
	}
	settings, err := p.Settings()
	if err != nil {
		return err
	}
	conn, err := c.open(ctx, &ipc.PairCall{Settings: settings, Introduction: &in})
	if err != nil {
		return err
	}
	defer conn.close()
	for {
		r, err := conn.next()
		if err != nil || r.Done {
			return err
		}
		if err := opened(r.Code); err != nil {
			return err
		}
	}
}
