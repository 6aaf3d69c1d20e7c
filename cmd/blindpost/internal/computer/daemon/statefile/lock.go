package statefile

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"time"

	"blindpost/internal/util/textfile"
	"blindpost/shared/base/backoff"
	"blindpost/shared/client/skald"
)

// ReadState returns the keys and phones without locking them, so it also works while the background process runs.
func (p Place) ReadState() (skald.State, error) {
	if p.IsSecret() {
		return skald.ParseState(p.secret.State)
	}
	doc, err := textfile.Read(p.state, textfile.MaxState)
	if err != nil {
		return skald.State{}, err
	}
	return skald.ParseState(doc)
}

// lockWait is how long a predecessor may take to give up the state.
const lockWait = 8 * time.Second

// Store is the state, held for as long as the process runs.
type Store interface {
	skald.Store
	io.Closer
}

// LockState opens and locks the state file. It waits for a process that is exiting, and fails if one still listens.
func (p Place) LockState(ctx context.Context) (*skald.FileStore, error) {
	if err := p.checkNotEmptied(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, lockWait)
	defer cancel()
	for {
		store, err := skald.OpenFileStore(p.state)
		if !errors.Is(err, skald.ErrLocked) {
			return store, err
		}
		if conn, err := p.Dial(); err == nil {
			_ = conn.Close()
			return nil, errors.New("a background process is already running for this state")
		}
		if backoff.Sleep(ctx, 5*time.Millisecond) != nil {
			return nil, err
		}
	}
}

func (p Place) startLockFile() string { return filepath.Join(p.RunDir(), "start.lock") }

// OpenStartLock opens the file whose lock, from [TryLock], decides which command starts the background process.
func (p Place) OpenStartLock() (*os.File, error) {
	return os.OpenFile(p.startLockFile(), os.O_CREATE|os.O_RDWR, 0o600)
}
