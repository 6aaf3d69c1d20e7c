package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/shared/client/skald"
)

// PairRequest describes a pairing, and has the functions through which the user takes part in it.
type PairRequest struct {
	// Settings replace the stored ones if the relay can be reached with them.
	Settings statefile.Settings
	// Name is for the new phone. If it is empty, the phone names itself.
	Name string
	// ShowCode shows the pairing code, which is JSON.
	ShowCode func(code string, expires time.Time) error
	// Allow says whether the phone that has used the code may come in, and whether the user was asked. After the user's yes,
	// the phone has to confirm the pairing, and a replacement happens completely or not at all.
	Allow func(ipc.Pairing) (allow, byPerson bool)
	// ChooseReplaced, if set, returns the name of the phone that the new one replaces, or "".
	ChooseReplaced func(phone Paired, others []statefile.Phone) string
	// ShowWaiting must be set with ChooseReplaced. It is called if the choice has to wait for the new phone's confirmation,
	// and only after it was sent, so that a Ctrl-C from then on undoes the pairing.
	ShowWaiting func()
	// Replaces is set if the user has made that choice already.
	Replaces *statefile.Phone
}

// Paired is a phone that was let in.
type Paired struct {
	Name string
	// Unconfirmed, Key and Replaced are as in [ipc.Reply]. A background process of v0.18.0 reports no keys.
	Unconfirmed   bool
	Key, Replaced skald.PublicKey
}

// Connect is the first step of [Client.Pair]: it stores the settings if the relay lets this computer in with them.
func (c Client) Connect(ctx context.Context, settings statefile.Settings) error {
	_, err := c.do(ctx, &ipc.PairCall{CallHeader: ipc.Within(controlTimeout), Settings: settings, ConnectOnly: true})
	return err
}

// Pair lets one phone in.
func (c Client) Pair(ctx context.Context, req PairRequest) (Paired, error) {
	var chosen pairChoices
	phone, err := c.pair(ctx, req, &chosen)
	isCutShort := err != nil && (errors.Is(err, errEnded) || ctx.Err() != nil)
	switch {
	case !isCutShort || chosen.newPhone == (skald.PublicKey{}):
		return phone, err
	case req.Replaces != nil || chosen.oldPhone != (skald.PublicKey{}):
		return c.settleReplacement(context.WithoutCancel(ctx), chosen, err)
	}
	return phone, mayBePaired(err)
}

// pairChoices has the phone to which the user has said yes, and the one that it replaces. Each is zero until then.
type pairChoices struct{ newPhone, oldPhone skald.PublicKey }

func (c Client) pair(ctx context.Context, req PairRequest, chosen *pairChoices) (Paired, error) {
	conn, err := c.open(ctx, &ipc.PairCall{Settings: req.Settings, Name: req.Name, Replacing: req.ChooseReplaced != nil})
	if err != nil {
		return Paired{}, err
	}
	defer conn.close()
	for {
		r, err := conn.next()
		phone := Paired{Name: r.Phone, Unconfirmed: r.Unconfirmed, Key: r.Key, Replaced: r.Replaced}
		var v ipc.Verdict
		switch {
		case err != nil || r.Done:
			return phone, err
		case r.Pairing != nil:
			v.Replaces = req.Replaces
			if v.Allow, v.ByPerson = req.Allow(*r.Pairing); v.Allow && v.ByPerson {
				chosen.newPhone = r.Pairing.Key
				v.WillReplace = req.Replaces != nil
			}
		case len(r.Phones) > 0:
			v.Replace = req.ChooseReplaced(phone, r.Phones)
			if i := slices.IndexFunc(r.Phones, func(p statefile.Phone) bool { return p.Name == v.Replace }); i >= 0 {
				chosen.oldPhone = r.Phones[i].Key
			}
		default:
			if err := req.ShowCode(r.Code, r.Expires); err != nil {
				return Paired{}, cmp.Or(context.Cause(ctx), err)
			}
			continue
		}
		if ctx.Err() == nil {
			_ = conn.send(v) // if the connection has ended, the next read says why
			if v.Replace != "" && phone.Unconfirmed {
				req.ShowWaiting()
			}
		}
	}
}

// settleReplacement finds out what has become of a replacement whose result has not arrived. A background process that
// was killed could not remove the new phone, so that is done here. A living one does it by itself. If the command did so
// too, it could remove the new phone just while the process removes the old one.
func (c Client) settleReplacement(ctx context.Context, chosen pairChoices, cause error) (Paired, error) {
	phones, err := c.Phones(ctx)
	index := func(key skald.PublicKey) int {
		return slices.IndexFunc(phones, func(p statefile.Phone) bool { return p.Key == key })
	}
	i := index(chosen.newPhone)
	isOldRemoved := chosen.oldPhone != (skald.PublicKey{}) && index(chosen.oldPhone) < 0
	switch {
	case err != nil || i < 0:
	case isOldRemoved:
		return Paired{Name: phones[i].Name}, nil
	case errors.Is(cause, errEnded):
		err = c.RemoveByKey(ctx, chosen.newPhone)
	default:
		return Paired{}, mayBePaired(cause)
	}
	if !IsRemoved(err) {
		return Paired{}, mayBePaired(cause)
	}
	return Paired{}, fmt.Errorf("%s: %w", ipc.NothingPaired, cause)
}

func mayBePaired(cause error) error {
	return fmt.Errorf("%w; the new phone may be paired already: see `blindpost phones`", cause)
}
