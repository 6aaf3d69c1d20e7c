package askd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/terminal"
	"blindpost/shared/base/backoff"
)

const (
	// startTimeout covers the end of a predecessor, which may wait five seconds for its relay.
	startTimeout = 20 * time.Second
	pollEvery    = 2 * time.Millisecond
	// replyGrace is how long after a call's deadline the background process has to say so.
	replyGrace = 5 * time.Second
)

// ErrNotRunning is the result of OpStatus and OpStop if there is no background process.
var ErrNotRunning = errors.New("no background process is running")

// Conn is a call in progress.
type Conn struct {
	ctx     context.Context
	conn    net.Conn
	decoder *json.Decoder
	release func() bool
}

// Do makes a call that has one reply.
func (p Place) Do(ctx context.Context, environ []string, call Call) (Reply, error) {
	c, err := p.Open(ctx, environ, call)
	if err != nil {
		return Reply{}, err
	}
	defer c.Close()
	r, err := c.Next()
	if err == nil && !r.Done {
		return Reply{}, errors.New("the background process has given an unexpected reply")
	}
	if err == nil && call.Op == OpStop {
		_, _ = c.Next() // the connection ends when the state is free
	}
	return r, err
}

// Open begins a call, and starts the background process with this environment if it has to. The call ends
// with ctx.
func (p Place) Open(ctx context.Context, environ []string, call Call) (*Conn, error) {
	starts := call.Op != OpStatus && call.Op != OpStop
	if starts && call.Op != OpPair {
		if s, err := p.Settings(); err != nil {
			return nil, err
		} else if s.Relay == "" {
			return nil, ErrNotPaired
		}
	}
	if _, err := os.Lstat(p.runDir()); err != nil && !starts {
		return nil, ErrNotRunning
	}
	if err := p.prepare(); err != nil {
		return nil, err
	}
	limit := time.Now().Add(startTimeout)
	if !call.Deadline.IsZero() && call.Deadline.Add(replyGrace).Before(limit) {
		limit = call.Deadline.Add(replyGrace)
	}
	starting, cancel := context.WithDeadlineCause(ctx, limit,
		errors.New("the background process does not answer; see "+p.logFile()))
	defer cancel()
	for {
		conn, err := p.dial()
		switch {
		case errors.Is(err, errLongPath):
		case err != nil && !starts:
			err = ErrNotRunning
		case err != nil:
			conn, err = p.start(starting, environ)
		}
		if err != nil {
			return nil, err
		}
		c := &Conn{ctx: ctx, conn: conn, decoder: json.NewDecoder(conn)}
		c.release = context.AfterFunc(ctx, func() { _ = conn.Close() })
		if c.begin(call, limit) == nil {
			return c, nil
		}
		c.Close() // the process is ending, and has done nothing for this call
		if backoff.Sleep(starting, pollEvery) != nil {
			return nil, context.Cause(starting)
		}
	}
}

func (c *Conn) begin(call Call, limit time.Time) error {
	call.Protocol, call.Build = protocolVersion, build()
	if err := errors.Join(c.conn.SetDeadline(limit), c.Send(call)); err != nil {
		return err
	}
	if err := c.decoder.Decode(new(Reply)); err != nil {
		return err
	}
	if limit = call.Deadline; !limit.IsZero() {
		limit = limit.Add(replyGrace)
	}
	_ = c.conn.SetDeadline(limit) // the call is taken: a broken connection must not repeat it
	return nil
}

// Send writes a line.
func (c *Conn) Send(v any) error { return json.NewEncoder(c.conn).Encode(v) }

// Next reads a reply. A failure is returned as the error, a [*Failure].
func (c *Conn) Next() (Reply, error) {
	var r Reply
	switch err := c.decoder.Decode(&r); {
	case err == nil && r.Failure != nil:
		return Reply{}, r.Failure
	case err == nil:
		return r, nil
	case c.ctx.Err() != nil:
		return Reply{}, context.Cause(c.ctx)
	case errors.Is(err, os.ErrDeadlineExceeded):
		return Reply{}, errors.New("the background process does not answer")
	}
	return Reply{}, errors.New("the background process has ended")
}

// Close ends the call.
func (c *Conn) Close() {
	c.release()
	_ = c.conn.Close()
}

// start connects to a new background process. Of callers that come at once, the one with the lock starts it.
func (p Place) start(ctx context.Context, environ []string) (net.Conn, error) {
	lock, err := os.OpenFile(filepath.Join(p.runDir(), "start.lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("failed to start the background process: %w", err)
	}
	defer lock.Close()
	var exited <-chan error
	for locked := false; ; {
		if !locked {
			if locked, err = tryLock(lock); err != nil {
				return nil, fmt.Errorf("failed to lock %s: %w", lock.Name(), err)
			}
		}
		if conn, err := p.dial(); err == nil {
			return conn, nil
		}
		if locked && exited == nil {
			if exited, err = p.spawn(environ); err != nil {
				return nil, fmt.Errorf("failed to start the background process: %w", err)
			}
		}
		select {
		case err := <-exited:
			if conn, err := p.dial(); err == nil { // another one was faster
				return conn, nil
			}
			if err != nil {
				return nil, p.whyEnded(err)
			}
			exited = nil // it was stopped at once
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-time.After(pollEvery):
		}
	}
}

func (p Place) spawn(environ []string) (<-chan error, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	log, err := os.OpenFile(p.logFile(), os.O_CREATE|os.O_WRONLY|os.O_TRUNC|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	cmd := exec.Command(self, "daemon", "--state", p.state) //nolint:gosec // this program, and no shell
	// In the root, so that it keeps no directory of its starter busy.
	cmd.Env, cmd.Dir, cmd.Stderr = environ, filepath.VolumeName(p.state)+string(filepath.Separator), log
	detach(cmd)
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	return exited, nil
}

func (p Place) whyEnded(exit error) error {
	log, _ := os.ReadFile(p.logFile())
	why := terminal.Sanitize(strings.TrimPrefix(string(log), "blindpost daemon: "))
	if why == "" {
		why = exit.Error()
	}
	return errors.New("the background process could not start: " + why)
}
