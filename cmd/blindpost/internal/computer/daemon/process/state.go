package process

import (
	"errors"
	"os"
	"slices"
	"sync"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/shared/client/skald"
)

var errStateChanged = &ipc.Failure{Text: "the state or its settings changed while the background process was running", Again: true}

// heldState is the file with this computer's keys and phones, while the background process has it locked. If a backup
// or dotfile tool replaces the file with a copy of the same state, it reopens the file. After any other change it calls
// lost, which stops the process.
type heldState struct {
	path string
	// lost is called when the file no longer holds this process's state.
	lost func()

	mu   sync.Mutex
	file *skald.FileStore
	last *skald.State // nil before there is an identity
}

func (h *heldState) Load() (skald.State, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s, err := h.file.Load()
	if err == nil {
		h.rememberLocked(s)
	}
	return s, err
}

func (h *heldState) Save(s skald.State) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	err := h.file.Save(s)
	if errors.Is(err, skald.ErrState) && h.checkLocked() {
		err = h.file.Save(s)
	}
	if err == nil {
		h.rememberLocked(s)
	}
	return err
}

func (h *heldState) Close() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.file.Close()
}

func (h *heldState) rememberLocked(s skald.State) {
	s.Peers = slices.Clone(s.Peers)
	h.last = &s
}

// check calls lost unless the file still holds this process's state.
func (h *heldState) check() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.checkLocked()
}

func (h *heldState) checkLocked() (ok bool) {
	now, err := h.file.Load()
	if errors.Is(err, skald.ErrState) && h.reopenLocked() {
		now, err = h.file.Load()
	}
	switch {
	case errors.Is(err, skald.ErrNoState):
		ok = h.last == nil
	case err != nil:
		ok = !errors.Is(err, skald.ErrState) // a read that fails says nothing about the content
	default:
		ok = h.last == nil || isCopyOf(now, *h.last)
	}
	if !ok {
		h.lost()
	}
	return ok
}

func (h *heldState) reopenLocked() bool {
	if _, err := os.Lstat(h.path); err != nil { // opening would create it
		return false
	}
	file, err := skald.OpenFileStore(h.path)
	if err != nil {
		return false
	}
	_ = h.file.Close() // it is no longer the state
	h.file = file
	return true
}

// isCopyOf reports whether found has the same identity and phones as own. A higher message counter in found means that
// another process has used it, so it is no longer a copy.
func isCopyOf(found, own skald.State) bool {
	return found.Seed == own.Seed && slices.EqualFunc(found.Peers, own.Peers, func(a, b skald.PeerState) bool {
		return a.Key == b.Key && a.Exchange == b.Exchange && a.Status == b.Status &&
			a.SendReserved <= b.SendReserved && a.ReceiveSeen <= b.ReceiveSeen
	})
}
