package provider

import (
	"context"
	"errors"
	"sync"
	"time"

	"blindpost/internal/util/textfile"
	"blindpost/shared/push"
)

// readAgainAfter is how long credentials that a provider refuses are kept before they are
// read again: the operator may have changed them.
const readAgainAfter = 5 * time.Minute

// reloadingSender is a sender whose credentials are read when they are needed, and again when the
// provider refuses them. It is safe for concurrent use.
type reloadingSender struct {
	name       string
	credential Credential
	make       func(text string) (push.Sender, error)
	now        func() time.Time

	mu     sync.Mutex
	sender push.Sender
	text   *string // the credentials that the last sender was made with; nil before the first
	readAt time.Time
}

var (
	_ push.Sender     = (*reloadingSender)(nil)
	_ push.WakeSender = (*reloadingSender)(nil)
	_ push.Checker    = (*reloadingSender)(nil)
)

// get returns the underlying sender, and creates it if necessary.
func (r *reloadingSender) get(ctx context.Context) (push.Sender, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.sender != nil {
		return r.sender, nil
	}
	if _, err := r.load(ctx); r.sender == nil {
		return nil, err
	}
	return r.sender, nil // with the previous credentials, if the changed ones were not accepted
}

// reload reads the credentials now. If they are invalid, the current sender stays in use.
func (r *reloadingSender) reload(ctx context.Context) (changed bool, _ error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.load(ctx)
}

// load reads the credentials and creates a sender from them. If they have not changed, it keeps the
// current sender with its connections and tokens, because APNs rejects a provider that creates
// tokens too often. The caller holds r.mu.
func (r *reloadingSender) load(ctx context.Context) (changed bool, _ error) {
	raw, err := r.credential.Read(ctx)
	if err != nil {
		return false, err
	}
	decoded, err := textfile.Decode([]byte(raw)) // it may come from Secrets Manager
	if err != nil {
		return false, err
	}
	text := string(decoded)
	changed = r.text == nil || text != *r.text
	if !changed && r.sender != nil {
		return false, nil
	}
	s, err := r.make(text)
	if err != nil {
		return false, err
	}
	if replaces := changed && r.text != nil; replaces && r.credential.Accept != nil {
		if err := r.credential.Accept(ctx, s); err != nil {
			closeIdle(s)
			return false, errors.Join(err, r.restore())
		}
	}
	r.use(s, text)
	return changed, nil
}

// restore creates a sender from the previous credentials, if the last one was dropped. The caller holds r.mu.
func (r *reloadingSender) restore() error {
	if r.sender != nil {
		return nil
	}
	s, err := r.make(*r.text)
	if err == nil {
		r.use(s, *r.text)
	}
	return err
}

// use replaces the sender with one that was made from text. The caller holds r.mu.
func (r *reloadingSender) use(s push.Sender, text string) {
	closeIdle(r.sender)
	r.sender = s
	r.text = &text
	r.readAt = r.now()
}

// drop makes the next use read the credentials again.
func (r *reloadingSender) drop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	closeIdle(r.sender)
	r.sender = nil
}

func closeIdle(s push.Sender) {
	if c, ok := s.(push.IdleCloser); ok {
		c.CloseIdle()
	}
}

// Send implements push.Sender.
func (r *reloadingSender) Send(ctx context.Context, n push.Notification) error {
	s, err := r.get(ctx)
	if err != nil {
		return unreadable(r.name, r.credential, err)
	}
	err = s.Send(ctx, n)
	if f, ok := errors.AsType[*push.Failure](err); ok && f.Cause == push.Refused {
		r.refused(s)
	}
	return err
}

// refused drops a sender whose credentials are refused, unless they were read just now.
func (r *reloadingSender) refused(s push.Sender) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if age := r.now().Sub(r.readAt); r.sender == s && (age < 0 || age >= readAgainAfter) {
		closeIdle(s)
		r.sender = nil
	}
}

// Check implements push.Checker.
func (r *reloadingSender) Check(ctx context.Context) error {
	s, err := r.get(ctx)
	if err != nil {
		return unreadable(r.name, r.credential, err)
	}
	if c, ok := s.(push.Checker); ok {
		return c.Check(ctx)
	}
	return nil
}

// WakesOnly implements the optional method that push.WakesOnly looks for.
func (r *reloadingSender) WakesOnly(push.Platform) bool { return r.name == throughGateway }
