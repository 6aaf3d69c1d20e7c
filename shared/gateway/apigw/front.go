package apigw

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"blindpost/shared/base/backoff"
	"blindpost/shared/gateway"
)

// FrontOptions are the settings of a Front. NewClient is required.
type FrontOptions struct {
	// NewClient makes the client for a callback address, when it is first needed.
	NewClient func(ctx context.Context, endpoint string) (API, error)
	// Allowed reports whether an address may be called; see AllowEndpoints. A
	// connection with any other address is gone. Nil allows every address.
	Allowed func(endpoint string) bool
	// Fronts are the callback addresses of our own fronts; see CheckFront. NewRemote
	// makes the client for one of them, when it is first needed.
	Fronts    []string
	NewRemote func(ctx context.Context, address string) (RemoteFront, error)
	// Random supplies the jitter for retries, in [0, 1). Default is math/rand/v2.
	Random func() float64
}

// Pauses between attempts double from firstPause to maxPause, less a random part of up
// to a half.
const (
	firstPause = 50 * time.Millisecond
	maxPause   = time.Second
)

// Front acts on the connections of API Gateway, and on those of our own fronts that
// invoke the same functions.
type Front struct {
	o FrontOptions

	mu      sync.Mutex
	targets map[string]target // by address; few: API Gateway, and each front of our own
}

var (
	_ gateway.Front = (*Front)(nil)
	_ gateway.Piper = (*Front)(nil)
)

// NewFront makes a front. It does not connect to anything yet.
func NewFront(o FrontOptions) *Front {
	if o.Random == nil {
		o.Random = rand.Float64
	}
	return &Front{o: o, targets: make(map[string]target)}
}

// target acts on the connections of one address.
type target interface {
	RemoteFront
	// classify returns the meaning of an error of an action, and whether a retry may
	// help.
	classify(ctx context.Context, err error) (again bool, _ error)
}

// Post implements gateway.Front. For a connection of API Gateway the outcome is
// gateway.Sent, or gateway.Dropped for a droppable message that it did not take at once.
func (f *Front) Post(ctx context.Context, c gateway.Conn, m gateway.Message) (outcome gateway.Outcome, _ error) {
	retryFor := retryTime
	if m.Droppable {
		retryFor = 0
	}
	again, err := f.call(ctx, c, retryFor, func(ctx context.Context, t target, id string) (err error) {
		outcome, err = t.Post(ctx, id, m)
		return err
	})
	switch {
	case err == nil:
		return outcome, nil
	case again && m.Droppable:
		return gateway.Dropped, nil
	}
	return 0, fmt.Errorf("failed to post: %w", withPermission(err, "POST"))
}

// ParallelPosts is how many posts to a connection may be under way at once, if its peer restores their order.
func (f *Front) ParallelPosts(c gateway.Conn) int {
	if _, _, remote := splitRemote(c); remote {
		return 1 // our own fronts promise to keep the order
	}
	return 8 // the SDK keeps ten idle connections to a host
}

// Close implements gateway.Front. API Gateway has no close codes.
func (f *Front) Close(ctx context.Context, c gateway.Conn, code gateway.CloseCode, reason string) error {
	if _, err := f.call(ctx, c, retryTime, func(ctx context.Context, t target, id string) error {
		return t.Close(ctx, id, code, reason)
	}); err != nil {
		return fmt.Errorf("failed to close: %w", withPermission(err, "DELETE"))
	}
	return nil
}

// Stat implements gateway.Front.
func (f *Front) Stat(ctx context.Context, c gateway.Conn) (s gateway.Stat, _ error) {
	if _, err := f.call(ctx, c, retryTime, func(ctx context.Context, t target, id string) (err error) {
		s, err = t.Stat(ctx, id)
		return err
	}); err != nil {
		return gateway.Stat{}, fmt.Errorf("failed to get the status of a connection: %w", withPermission(err, "GET"))
	}
	return s, nil
}

// BypassesQueue reports whether the frames of c may reach the functions without the ingress queue, as those of our own
// fronts do unless they have lambda-ingress. A job of such a connection need not wait for its frames.
func (f *Front) BypassesQueue(c gateway.Conn) bool {
	_, _, remote := splitRemote(c)
	return remote
}

// Pipes implements gateway.Piper. Only our own fronts can join two connections; API Gateway cannot.
func (f *Front) Pipes(c gateway.Conn) bool {
	_, _, remote := splitRemote(c)
	return remote
}

// Pipe implements gateway.Piper.
func (f *Front) Pipe(ctx context.Context, c gateway.Conn, s gateway.Side) error {
	if _, err := f.call(ctx, c, retryTime, func(ctx context.Context, t target, id string) error {
		return t.Pipe(ctx, id, s)
	}); err != nil {
		return fmt.Errorf("failed to make a side of a pipe: %w", err)
	}
	return nil
}

// Gone implements gateway.Front: this front knows nothing without a network call.
func (f *Front) Gone(gateway.Conn) bool { return false }

// call runs an action on a connection and retries it for at most retryFor. It reports whether one
// more retry might have helped.
func (f *Front) call(ctx context.Context, c gateway.Conn, retryFor time.Duration, do func(ctx context.Context, t target, id string) error) (again bool, _ error) {
	t, id, err := f.target(ctx, c)
	if err != nil {
		return false, err
	}
	end := time.Now().Add(retryFor)
	if d, ok := ctx.Deadline(); ok && d.Before(end) {
		end = d
	}
	for failures := 1; ; failures++ {
		err := f.attempt(ctx, func(ctx context.Context) error { return do(ctx, t, id) })
		if err == nil {
			return false, nil
		}
		again, err := t.classify(ctx, err)
		d := backoff.After(failures, firstPause, maxPause)
		d -= time.Duration(f.o.Random() * float64(d/2))
		switch late := time.Now().Add(d).After(end); {
		case again && late && refusedToConnect(err) && isRemote(t):
			// Our own front listens at its callback address until its last connection has closed.
			// It is no longer listening, so the connection is gone.
			return false, gateway.ErrGone
		case !again || late:
			return again, err
		}
		if ctxErr := backoff.Sleep(ctx, d); ctxErr != nil {
			return false, errors.Join(ctxErr, err)
		}
	}
}

// target returns the target of a connection and the connection's id there. A connection
// at an address that may not be called is gone.
func (f *Front) target(ctx context.Context, c gateway.Conn) (t target, id string, err error) {
	id, endpoint, ok := split(c)
	remoteID, front, remote := splitRemote(c)
	switch {
	case remote && f.o.NewRemote != nil && slices.Contains(f.o.Fronts, front):
		id = remoteID
	case ok && (f.o.Allowed == nil || f.o.Allowed(endpoint)):
	default:
		return nil, "", gateway.ErrGone
	}
	address := string(c)[len(id)+1:]
	f.mu.Lock()
	defer f.mu.Unlock()
	if t := f.targets[address]; t != nil {
		return t, id, nil
	}
	if remote {
		var r RemoteFront
		r, err = f.o.NewRemote(ctx, front)
		t = remoteTarget{r}
	} else {
		var a API
		a, err = f.o.NewClient(ctx, endpoint)
		t = apiTarget{a}
	}
	if err != nil {
		return nil, "", fmt.Errorf("failed to make a client: %w", err)
	}
	f.targets[address] = t
	return t, id, nil
}
