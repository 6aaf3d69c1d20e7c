package gateway

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"sync"
	"time"

	"blindpost/shared/push"
	"blindpost/shared/table"
)

// ServerOptions are the settings of a Server. All but Observe are required.
type ServerOptions struct {
	// Sender sends the wakes, using the app's keys.
	Sender push.Sender
	// Text is what an iPhone shows for a wake.
	Text push.Text
	// Clients returns the words of the clients file; see SplitClients.
	Clients func(context.Context) ([]string, error)
	// Table counts the wakes of each client and day.
	Table table.Table
	Now   func() time.Time
	Log   *slog.Logger
	// Observe counts an attempt to push.
	Observe func(push.Notification, error)
}

// Server is a push gateway, an http.Handler for Path. It sends wakes (pushes without content) on behalf of its clients,
// which are relays that lack the app's push keys. Each client has a daily quota.
type Server struct {
	o ServerOptions

	mu        sync.Mutex
	exhausted map[string]usedUp // by client name
}

// usedUp says which quota a client has used up on which day. A reload may raise the quota.
type usedUp struct {
	day   string
	quota int64
}

// NewServer makes a Server.
func NewServer(o ServerOptions) *Server {
	if o.Observe == nil {
		o.Observe = func(push.Notification, error) {}
	}
	return &Server{o: o, exhausted: map[string]usedUp{}}
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	result, after := s.serve(r)
	_, _ = io.CopyN(io.Discard, r.Body, maxRequest) // so that the peer reads the answer
	h := w.Header()
	h.Set("Content-Type", "application/json")
	h.Set("Cache-Control", "no-store")
	if after > 0 {
		h.Set("Retry-After", strconv.FormatInt(int64((after+time.Second-1)/time.Second), 10))
	}
	w.WriteHeader(statuses[result])
	b, err := json.Marshal(answer{result})
	if err == nil {
		_, _ = w.Write(b) // a peer that is gone needs no answer
	}
}

// serve handles a request and returns its result, and how long the client should wait.
func (s *Server) serve(r *http.Request) (string, time.Duration) {
	ctx := r.Context()
	c, ok, err := authenticate(ctx, s.o.Clients, r.Header.Get("Authorization"))
	switch {
	case err != nil:
		s.o.Log.ErrorContext(ctx, "failed to read the clients of the push gateway", "error", err)
		return "failed", time.Minute
	case !ok:
		return "unauthorized", 0
	case r.Method != http.MethodPost:
		return "invalid", 0
	}
	var req request
	d := json.NewDecoder(io.LimitReader(r.Body, maxRequest))
	d.DisallowUnknownFields()
	if d.Decode(&req) != nil {
		return "invalid", 0
	}
	n, err := req.wake(s.o.Text)
	if err != nil {
		return "invalid", 0
	}
	today, left, err := s.reserveQuota(ctx, c)
	switch {
	case err != nil:
		s.o.Log.ErrorContext(ctx, "failed to count a wake of the push gateway", "client", c.name, "error", err)
		return "failed", time.Minute
	case left > 0:
		return "quota", left
	}
	err = s.o.Sender.Send(ctx, n)
	s.o.Observe(n, err)
	result := push.ResultOf(err)
	if errors.Is(err, context.Canceled) || statuses[result] == 0 {
		result = "failed"
	}
	switch result {
	case "failed", "refused", "not_configured": // the push was never tried against a phone's token
		s.refundQuota(context.WithoutCancel(ctx), c, today)
	}
	return result, push.AfterOf(err)
}

// reserveQuota charges one wake to a client's quota, and returns the UTC day that was charged. If
// the quota is used up, it charges nothing, and left is the time until the day ends.
func (s *Server) reserveQuota(ctx context.Context, c client) (today string, left time.Duration, _ error) {
	now := s.o.Now().UTC()
	today = now.Format(time.DateOnly)
	left = now.Truncate(24 * time.Hour).Add(24 * time.Hour).Sub(now)
	s.mu.Lock()
	full := s.exhausted[c.name] == usedUp{today, c.quota}
	s.mu.Unlock()
	if full {
		return today, left, nil
	}
	before, err := s.count(ctx, c, today, 1)
	if err != nil {
		return "", 0, err
	}
	if before < c.quota {
		return today, 0, nil
	}
	s.refundQuota(ctx, c, today)
	s.mu.Lock()
	s.exhausted[c.name] = usedUp{today, c.quota}
	s.mu.Unlock()
	s.o.Log.WarnContext(ctx, "a client of the push gateway has used up its daily quota", "client", c.name, "quota", c.quota)
	return today, left, nil
}

// refundQuota undoes reserveQuota.
func (s *Server) refundQuota(ctx context.Context, c client, day string) {
	s.mu.Lock()
	delete(s.exhausted, c.name)
	s.mu.Unlock()
	if _, err := s.count(ctx, c, day, -1); err != nil {
		s.o.Log.WarnContext(ctx, "failed to refund the quota for an unsent push", "client", c.name, "error", err)
	}
}

// attrWakes is the only attribute of the item of a client and day.
const attrWakes = "n"

// count adds n to a client's count of wakes for a day, and returns the previous count.
func (s *Server) count(ctx context.Context, c client, day string, n int64) (int64, error) {
	old, err := s.o.Table.Write(ctx, table.Op{
		Action: table.Update, Key: table.Key{Partition: "push-gateway", Sort: c.name + "/" + day},
		Add: map[string]int64{attrWakes: n}, Expires: s.o.Now().Add(48 * time.Hour),
	})
	if err != nil {
		return 0, fmt.Errorf("failed to count a wake: %w", err)
	}
	return old.Attrs[attrWakes].Num(), nil
}
