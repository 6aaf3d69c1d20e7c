package daemon

import (
	"context"
	"crypto/rand"
	"errors"

	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/shared/client/skald"
)

// ID returns the id under which a relay admits this computer. It creates the identity if there is none,
// so that a relay can be closed before the computer first connects.
func ID(ctx context.Context, p statefile.Place) (string, error) {
	namespace, err := skald.NamespaceInFile(p.Path())
	if errors.Is(err, skald.ErrNoState) {
		if err = createIdentity(ctx, p); err == nil {
			namespace, err = skald.NamespaceInFile(p.Path())
		}
	}
	if err != nil {
		return "", err
	}
	return "skald/" + namespace.Hex(), nil
}

func createIdentity(ctx context.Context, p statefile.Place) error {
	// A background process that has never connected holds the state, and has made no identity.
	if err := clientOf(p, nil).Stop(ctx); err != nil {
		return err
	}
	store, err := p.LockState(ctx)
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
