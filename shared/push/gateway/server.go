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
	// Sender has the keys.
	Sender push.Sender
	// Text is what an iPhone shows for a wake.
	Text push.Text
	// Clients reads the words of the file of clients, see CheckClients.
	Clients func(context.Context) ([]string, error)
	// Table counts the wakes of each client and day.
	Table table.Table
	Now   func() time.Time
	Log   *slog.Logger
	// Observe counts an attempt to push.
	Observe func(push.Notification, error)
}

// Server is a push gateway: an http.Handler for Path.
type Server struct {
	o ServerOptions

	mu   sync.Mutex
	full map[string]usedUp // by the names of clients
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
	return &Server{o: o, full: map[string]usedUp{}}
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
	c, ok, err := find(ctx, s.o.Clients, r.Header.Get("Authorization"))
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
	today, left, err := s.take(ctx, c)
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
	case "failed", "refused", "not_configured": // the provider has looked at no phone
		s.giveBack(context.WithoutCancel(ctx), c, today)
	}
	return result, push.AfterOf(err)
}

// take takes one wake out of the quota of a client, and returns of which day. If that is used
// up, it returns how long the day still lasts. The day is that of UTC.
func (s *Server) take(ctx context.Context, c client) (today string, left time.Duration, _ error) {
	now := s.o.Now().UTC()
	today = now.Format(time.DateOnly)
	left = now.Truncate(24 * time.Hour).Add(24 * time.Hour).Sub(now)
	s.mu.Lock()
	full := s.full[c.name] == usedUp{today, c.quota}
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
	s.giveBack(ctx, c, today)
	s.mu.Lock()
	s.full[c.name] = usedUp{today, c.quota}
	s.mu.Unlock()
	s.o.Log.WarnContext(ctx, "a client of the push gateway has used up its quota of the day", "client", c.name, "quota", c.quota)
	return today, left, nil
}

// giveBack undoes a take.
func (s *Server) giveBack(ctx context.Context, c client, day string) {
	s.mu.Lock()
	delete(s.full, c.name)
	s.mu.Unlock()
	if _, err := s.count(ctx, c, day, -1); err != nil {
		s.o.Log.WarnContext(ctx, "failed to give a wake back that no provider has taken", "client", c.name, "error", err)
	}
}

// attrWakes is the only attribute of the item of a client and day.
const attrWakes = "n"

// count adds to the wakes of a client and day, and returns how many there were.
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
