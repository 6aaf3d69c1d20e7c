package daemon

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"blindpost/internal/atomicfile"
	"blindpost/internal/inbox"
	"blindpost/shared/base/backoff"
	"blindpost/shared/client/skald"
)

// outboxFormat changes when a release could not read the file of a later one without losing something.
const outboxFormat = 1

// damagedSuffix ends the name under which an outbox that cannot be read is kept.
const damagedSuffix = ".damaged"

// outboxFile is the JSON of STATE.outbox.
type outboxFile struct {
	Format int `json:"format"`
	inbox.Snapshot
}

var errDamagedOutbox = errors.New("it is damaged")

// outboxPath returns the file of the outbox. That of a secret is in dir, and without one it has none.
func (p Place) outboxPath(dir string) string {
	if p.secret == nil {
		return p.state + ".outbox"
	}
	state, err := skald.ParseState(p.secret.State)
	if dir == "" || err != nil {
		return ""
	}
	// It is named after the identity, so that a new export of the same state continues it.
	name := sha256.Sum256(append([]byte("blindpost outbox\x00"), state.Seed[:]...))
	return filepath.Join(dir, fmt.Sprintf("secret-%x.outbox", name[:8]))
}

// readOutbox returns an empty snapshot if there is no file.
func readOutbox(path string) (inbox.Snapshot, error) {
	doc, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return inbox.Snapshot{}, nil
	}
	if err != nil {
		return inbox.Snapshot{}, err
	}
	var file outboxFile
	err = json.Unmarshal(doc, &file) // its error is not passed on, because it may quote a text
	if file.Format > outboxFormat {
		return inbox.Snapshot{}, fmt.Errorf("%s is of a later version of Blindpost: upgrade, or remove the file", path)
	}
	if err != nil || file.Format < 1 {
		return inbox.Snapshot{}, fmt.Errorf("failed to read %s: %w", path, errDamagedOutbox)
	}
	return file.Snapshot, nil
}

func writeOutbox(path string, s inbox.Snapshot) error {
	doc, err := json.Marshal(outboxFile{Format: outboxFormat, Snapshot: s})
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil { // that of a secret may be new
		return err
	}
	return atomicfile.Write(path, append(doc, '\n'), 0o600)
}

// keepOutbox makes an inbox continue from the file of the outbox, if there is a place for one and it has not yet.
func (s *server) keepOutbox(n *session, dir string) {
	s.outboxMu.Lock()
	defer s.outboxMu.Unlock()
	path := s.place.outboxPath(dir)
	if path == "" || s.outboxOf == n {
		return
	}
	s.outboxOf = n
	s.outboxFile = path
	last, err := readOutbox(path)
	if errors.Is(err, errDamagedOutbox) {
		slog.Warn("the outbox is damaged, and a new one begins", "file", path+damagedSuffix)
		err = os.Rename(path, path+damagedSuffix)
	}
	s.outboxErr = err
	write := func(snapshot inbox.Snapshot) error { return writeOutbox(path, snapshot) }
	if err != nil { // the file may hold notifications, so nothing replaces it
		write = func(inbox.Snapshot) error { return err }
	}
	n.inbox.Keep(last, write)
}

// firstSendingWait bounds [server.awaitFirstSending].
const firstSendingWait = 3 * time.Second

// awaitFirstSending holds back the reply to the first queued notification of a process until it has left. That caller
// has probably started the process, and systemd or a container may end both together. The notification would then wait
// for the next command, although the relay can be reached.
func (s *server) awaitFirstSending(ctx context.Context, n *session) {
	if s.hasQueued.Swap(true) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, firstSendingWait)
	defer cancel()
	for n.inbox.Outbox().Waiting > 0 {
		if backoff.Sleep(ctx, 10*time.Millisecond) != nil {
			return
		}
	}
}

// outboxHasWork reports whether notifications wait or will ring again, which keeps the process alive.
func (s *server) outboxHasWork() bool {
	s.mu.Lock()
	current := s.session
	s.mu.Unlock()
	if current == nil {
		return false
	}
	status := current.inbox.Outbox()
	return status.Waiting > 0 || status.Repeating > 0
}

// Outbox says which notifications wait, and which were lost.
type Outbox struct {
	inbox.OutboxStatus
	// Fault, if it is not empty, says what is wrong with the file, and what to do.
	Fault string `json:",omitempty"`
	// CheckIns names the alarms whose check-ins wait for the relay.
	CheckIns []string `json:",omitempty"`
}

func (s *server) outbox(n *session) *Outbox {
	o := &Outbox{OutboxStatus: n.inbox.Outbox(), CheckIns: s.checkIns.retrying()}
	s.outboxMu.Lock()
	defer s.outboxMu.Unlock()
	damaged := s.outboxFile + damagedSuffix
	if s.outboxErr != nil {
		o.Fault = "the outbox cannot be used: " + s.outboxErr.Error()
	} else if _, err := os.Lstat(damaged); err == nil && s.outboxFile != "" {
		o.Fault = "the outbox was damaged, so its notifications were not sent: read " + damaged + ", and remove it"
	}
	return o
}

// WithOutboxIn returns a client whose queued notifications are kept in a directory if its state is a secret, which
// has no place of its own. It is for a caller that is started again with that directory, as a container with a volume is.
func (c Client) WithOutboxIn(dir string) Client {
	c.outboxDir = absolute(dir)
	return c
}

// Resume starts the background process if the outbox has anything to send. Every other call that starts the process
// has that effect too.
func (c Client) Resume(ctx context.Context) error {
	p, err := c.place()
	if err != nil {
		return err
	}
	path := p.outboxPath(c.outboxDir)
	if path == "" {
		return nil
	}
	last, err := readOutbox(path)
	if err != nil || !last.HasWork() {
		return err
	}
	_, err = c.do(ctx, wireCall{Op: opPhones, Deadline: time.Now().Add(controlTimeout)})
	return err
}
