package daemon

import (
	"context"
	"errors"
	"fmt"
	"time"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/shared/client/skald"
)

const (
	// moveWait is how long the relay at a new address has to answer.
	moveWait = 10 * time.Second
	// refusalWait is how long a move waits before it takes a refusal as final.
	refusalWait = 500 * time.Millisecond
)

// Moved is the result of [Client.Move].
type Moved struct {
	// Report is what the relay at the new address knows of the phones.
	Report
	Alarms MovedAlarms
}

// Move gives the state other settings, and keeps its identity and its phones. If the relay at the new address is not
// reached, the old settings stay. If it is another relay, the alarms at the old one are cancelled.
func (c Client) Move(ctx context.Context, settings statefile.Settings) (Moved, error) {
	p, err := c.Place()
	if err != nil {
		return Moved{}, err
	}
	if p.IsSecret() {
		return Moved{}, fmt.Errorf("the secret in %s cannot be changed: move the state that it was exported from, and export it again", p)
	}
	old, err := loadPaired(p, c.environ)
	if err != nil {
		return Moved{}, err
	}
	process, err := c.Status(ctx, controlTimeout)
	if errors.Is(err, ErrUnresponsive) {
		return Moved{}, err // each further step would wait as long
	}
	if err == nil && process.Calls > 0 {
		return Moved{}, errors.New("the relay cannot change while requests are open: answer them, or run `blindpost daemon stop`")
	}
	move := alarmMove{client: c, place: p, from: old.Settings, to: settings}
	move.listOld(ctx)
	if err := c.replaceSettings(ctx, p, settings); err != nil {
		return Moved{}, err
	}
	report, err := retryUnlessRefused(func(wait time.Duration) (Report, error) { return c.Check(ctx, wait) })
	if f, ok := errors.AsType[*ipc.Failure](err); ok {
		f.AdviseTrustFlags()
	}
	if err != nil {
		return Moved{}, errors.Join(err, c.replaceSettings(context.WithoutCancel(ctx), p, old.Settings))
	}
	alarms, err := move.finish(ctx)
	return Moved{Report: report, Alarms: alarms}, err
}

// retryUnlessRefused makes a call with a short timeout, and after a failure other than a refusal retries it with a long
// one.
func retryUnlessRefused[T any](call func(wait time.Duration) (T, error)) (T, error) {
	result, err := call(refusalWait)
	f, isFailure := errors.AsType[*ipc.Failure](err)
	isRefusal := isFailure && (f.Refused || f.NotAdmitted || f.NoAlarms)
	if err == nil || isRefusal {
		return result, err
	}
	return call(moveWait)
}

func (c Client) replaceSettings(ctx context.Context, p statefile.Place, settings statefile.Settings) error {
	return c.whileStopped(ctx, p, func(_ skald.Store, conf *statefile.Config) error {
		conf.Settings = settings
		conf.RefusedBy = ""
		return nil
	})
}

// Forget revokes all phones and drops the relay from the state, for a relay that is being deleted. The identity stays.
func Forget(ctx context.Context, p statefile.Place) error {
	return clientOf(p, nil).whileStopped(ctx, p, func(store skald.Store, conf *statefile.Config) error {
		state, err := store.Load()
		if err != nil {
			return err
		}
		for i, peer := range state.Peers {
			if peer.Status == skald.StatusAuthorized {
				state.Peers[i].Status = skald.StatusRevoked
			}
		}
		*conf = statefile.Config{Computer: conf.Computer}
		return store.Save(state)
	})
}

// whileStopped stops the background process, locks the state file, calls change and saves the settings.
func (c Client) whileStopped(ctx context.Context, p statefile.Place, change func(skald.Store, *statefile.Config) error) error {
	if err := c.Stop(ctx); err != nil {
		return err
	}
	store, err := p.LockState(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = store.Close() }()
	conf, err := p.LoadConfig()
	if err != nil {
		return err
	}
	if err := change(store, &conf); err != nil {
		return err
	}
	return p.SaveConfig(conf)
}
