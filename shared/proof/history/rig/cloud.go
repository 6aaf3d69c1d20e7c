package rig

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/shared/dialect/aelos"
	"blindpost/shared/dialect/agentknock"
	"blindpost/shared/dialect/skald"
	"blindpost/shared/gateway/apigw"
	"blindpost/shared/proof/history"
	"blindpost/shared/proof/reach"
	"blindpost/shared/queue"
	"blindpost/shared/relay"
	"blindpost/shared/settings"
	"blindpost/shared/table"
	"blindpost/shared/table/mem"
)

// The times of the stack.
const (
	timeout    = 15 * time.Second // of a function
	visibility = 6 * timeout      // after which a queue repeats what a killed function had
)

var errNoAnswer = errors.New("the answer was lost")

// cloud is the AWS house in a bubble: the core, the dialects and the adapter of API Gateway in
// many sandboxes, which share only a table. The services around them are imitated here.
type cloud struct {
	*weather
	*pipes
	values    settings.Values
	plant     Plant
	portion   int
	ordered   bool
	table     *mem.Table
	random    *seeded
	pingsLive bool // a ping counts as activity; AWS does not say whether it does
	postsLive bool // and a post
	ids       atomic.Int64
	conns     sync.Map // of *connection, by id

	mu     sync.Mutex
	idle   []*sandbox
	groups map[string]chan struct{} // closed when the last message of a group is done
}

// sandbox is a process of a function.
type sandbox struct {
	*cloud
	relay   *relay.Relay
	adapter *apigw.Adapter
	http    http.Handler
	killed  atomic.Bool
}

// Cloud starts the functions in the bubble of t.
func Cloud(t *testing.T, p history.Plan, plant Plant) history.Relay {
	c := &cloud{weather: newWeather(p), pipes: newPipes(), values: values(t, p), plant: plant, portion: portion(p), ordered: p.Ordered, groups: map[string]chan struct{}{}}
	c.table, c.pingsLive, c.postsLive = mem.New(c.now), c.rand.IntN(2) == 0, c.rand.IntN(2) == 0
	c.random = newSeeded(p.Seed)
	go http.Serve(c.pipes, c)
	go func() {
		for c.sleep(time.Minute) {
			_ = c.invoke(func(ctx context.Context, s *sandbox) error { return errors.Join(s.relay.Beat(ctx), s.relay.Sweep(ctx)) })
		}
	}()
	t.Cleanup(c.pull)
	return c
}

func (c *cloud) newID() string { return fmt.Sprintf("i%06d", c.ids.Add(1)) }

func (c *cloud) sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-c.power.Done():
	}
	return c.power.Err() == nil
}

// sandbox takes an idle one, or wires a new one as functions/internal/wiring does.
func (c *cloud) sandbox() *sandbox {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.idle) > 0 {
		s := c.idle[0]
		c.idle = c.idle[1:]
		return s
	}
	s, v := &sandbox{cloud: c}, c.values
	o := relay.Options{
		Table: gated{c.table, s.callTable},
		Front: apigw.NewFront(apigw.FrontOptions{Random: c.random.Float64, NewClient: func(context.Context, string) (apigw.API, error) { return s, nil }}),
		Queue: s, Pusher: &c.provider, Log: slog.New(slog.DiscardHandler), Now: c.now, Random: c.random, NewID: c.newID,
		Limits: relay.LimitsFrom(v), ConnRecordTTL: settings.ConnRecordTTL.Of(v), Distributed: true, DrainFrames: c.portion,
	}
	c.plant(&o, func() *relay.Relay { return s.relay })
	r := relay.New(o)
	knock := agentknock.New(r, agentknock.Options{Limits: agentknock.LimitsFrom(v), RemoteIP: func(*http.Request) netip.Addr { return netip.IPv6Loopback() }})
	r.Use(knock)
	r.Use(skald.New(r, skald.Options{Limits: skald.LimitsFrom(v), Step: c.portion}))
	r.Use(aelos.New(r, aelos.Options{Limits: aelos.LimitsFrom(v), Secrets: secrets}))
	s.relay, s.http = r, knock
	s.adapter = apigw.New(apigw.Options{Handler: r, Front: o.Front, Queue: o.Queue, Now: c.now, Callback: "https://localhost/prod"})
	return s
}

func (c *cloud) invoke(f func(context.Context, *sandbox) error) error {
	s := c.sandbox()
	ctx, cancel := context.WithTimeout(c.power, timeout-2*time.Second)
	defer cancel()
	err := f(ctx, s)
	if s.killed.Load() {
		return errKilled
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.idle = append(c.idle, s)
	return err
}

// call is a call of an AWS service.
func (s *sandbox) call(ctx context.Context, throttled error, do func() error) error {
	if s.strikes(history.Kill, 40) || s.killed.Load() {
		s.killed.Store(true)
		return errKilled
	}
	s.hiccup()
	wait := s.upTo(8 * time.Millisecond)
	if s.strikes(history.Delays, 4) {
		wait = s.upTo(500 * time.Millisecond)
	}
	if s.strikes(history.Frozen, 25) {
		wait = s.upTo(timeout)
	}
	if time.Sleep(wait); ctx.Err() != nil {
		return ctx.Err()
	}
	if s.strikes(history.Throttling, 8) {
		return throttled
	}
	err := do()
	if s.strikes(history.LostAnswers, 12) {
		return errNoAnswer
	}
	return err
}

// callTable is call for the table. It counts the writes that were done and seem to have failed.
func (s *sandbox) callTable(ctx context.Context, writes bool, do func() error) error {
	done := false
	err := s.call(ctx, table.ErrBusy, func() error {
		err := do()
		done = err == nil
		return err
	})
	if writes && done && err != nil {
		reach.LostAnswer()
	}
	return err
}

// enqueue runs f until it succeeds, at least once, behind the earlier messages of its group.
func (c *cloud) enqueue(group string, f func(ctx context.Context, s *sandbox, attempt int) error) {
	done := make(chan struct{})
	c.mu.Lock()
	before := c.groups[group]
	c.groups[group] = done
	c.mu.Unlock()
	go func() {
		defer close(done)
		if before != nil && group != "" {
			<-before
		}
		wait := c.upTo(20 * time.Millisecond)
		if c.strikes(history.Delays, 3) {
			wait = c.upTo(8 * time.Second)
		}
		for attempt := 1; c.sleep(wait); attempt++ {
			err := c.invoke(func(ctx context.Context, s *sandbox) error { return f(ctx, s, attempt) })
			if err == nil && !c.strikes(history.Duplicates, 3) {
				return
			}
			if wait = time.Second << min(attempt-1, 6); errors.Is(err, errKilled) {
				wait = visibility
			}
		}
	}()
}

// Send implements queue.Queue.
func (s *sandbox) Send(ctx context.Context, j queue.Job) error {
	j.Body = bytes.Clone(j.Body)
	return s.call(ctx, errors.New("the queue is throttled"), func() error {
		due := func() {
			s.enqueue(apigw.GroupID(j.Group), func(ctx context.Context, s *sandbox, attempt int) error {
				j.Attempt = attempt
				return s.adapter.Job(s.relay.Job)(ctx, j)
			})
		}
		if wait := j.At.Sub(s.now()); wait > 0 {
			time.AfterFunc(wait, due)
		} else {
			due()
		}
		return nil
	})
}
