package daemon

import (
	"context"
	"crypto/rand"
	"errors"

	"blindpost/shared/client/skald"
)

// ID returns the id under which a relay admits this computer. It creates the identity if there is none,
// so that a relay can be closed before the computer first connects.
func (p Place) ID(ctx context.Context) (string, error) {
	namespace, err := skald.NamespaceInFile(p.state)
	if errors.Is(err, skald.ErrNoState) {
		if err = p.createIdentity(ctx); err == nil {
			namespace, err = skald.NamespaceInFile(p.state)
		}
	}
	if err != nil {
		return "", err
	}
	return "skald/" + namespace.Hex(), nil
}

func (p Place) createIdentity(ctx context.Context) error {
	// A background process that has never connected holds the state, and has made no identity.
	if err := p.client(nil).Stop(ctx); err != nil {
		return err
	}
	store, err := p.lockState(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = store.Close() }()
	if _, err := store.Load(); !errors.Is(err, skald.ErrNoState) {
		return err
	}
	id, err := skald.GenerateIdentity(rand.Reader)
	if err != nil {
		return err
	}
	return store.Save(skald.State{Role: skald.RoleAgent, Seed: id.Seed()})
}
