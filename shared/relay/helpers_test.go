package relay_test

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
	"blindpost/shared/relay"
	"blindpost/shared/table"
)

// Helpers for the tests that use a testRelay.

var (
	errTrouble = errors.New("trouble")

	group = "skald/" + hex.EncodeToString(namespace)
)

// distributed selects Lambda mode.
func distributed(o *relay.Options) {
	o.Distributed = true
	o.ConnRecordTTL = 2*time.Hour + 10*time.Minute
}

// inBothModes runs a test against the single binary, and against Lambda, whose front cannot confirm delivery.
func inBothModes(t *testing.T, tell func(t *testing.T, s *testRelay)) {
	t.Run("one process", func(t *testing.T) { tell(t, begin(t)) })
	t.Run("functions", func(t *testing.T) { tell(t, begin(t, distributed)) })
}

// begin makes a testRelay, and checks its consistency when the test ends.
// With any settings, the mock front behaves like API Gateway: it confirms no post, and gives each frame an id.
func begin(t *testing.T, settings ...func(*relay.Options)) *testRelay {
	s := newTestRelay(settings...)
	s.reset()
	if len(settings) > 0 {
		s.front.outcome = gateway.Sent
		s.frameIDs = true
	}
	t.Cleanup(func() {
		s.table.Before = nil
		s.table.After = nil
		if err := s.check(); err != nil {
			t.Error(err)
		}
	})
	return s
}

// bothOnline connects an agent and a paired phone.
func (s *testRelay) bothOnline() (agent, phone *testConn) {
	agent, phone, pairing := s.household()
	s.disconnect(pairing)
	s.reap()
	return agent, phone
}

// connectAs connects and authenticates an actor: 0 is the agent, and the others are phones.
func (s *testRelay) connectAs(i int) *testConn {
	l := s.connect()
	s.frame(l, marshal(actors[i].auth(min(i, 1), l.nonce, nil)), false)
	return l
}

// sendStored sends a stored message to an actor.
func (s *testRelay) sendStored(l *testConn, to int, words string) {
	s.frame(l, marshal(message(actors[to].pub, []byte(words), false)), false)
}

func (s *testRelay) sendLive(l *testConn, to int, words string) {
	s.frame(l, marshal(message(actors[to].pub, []byte(words), true)), false)
}

// received returns the messages that have arrived on a connection.
func (l *testConn) received() (words []string) {
	for _, f := range l.got {
		if m := f.GetMessage(); m != nil {
			words = append(words, string(m.GetCiphertext()))
		}
	}
	return words
}

// presence is what a connection was told about an actor.
func (l *testConn) presence(of int) (all []skaldpb.Status) {
	for _, f := range l.got {
		if p := f.GetPresenceEvent(); p != nil && bytes.Equal(p.GetPubkey(), actors[of].pub) {
			all = append(all, p.GetStatus())
		}
	}
	return all
}

const (
	online  = skaldpb.Status_STATUS_ONLINE
	offline = skaldpb.Status_STATUS_OFFLINE
)

func wantReceived(t *testing.T, l *testConn, want ...string) {
	t.Helper()
	if got := l.received(); !slices.Equal(got, want) {
		t.Errorf("%s has got %q, want %q", l.id, got, want)
	}
}

// wantPresence checks the latest presence events about an actor.
func wantPresence(t *testing.T, l *testConn, of int, want ...skaldpb.Status) {
	t.Helper()
	got := l.presence(of)
	if n := len(got); n > len(want) {
		got = got[n-len(want):]
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s was told %v, want %v", l.id, l.presence(of), want)
	}
}

// elsewhere runs do in another process, where no member is held.
func (s *testRelay) elsewhere(do func()) {
	here := s.r
	s.r = s.process()
	defer func() { s.r = here }()
	do()
}

// dies runs a handler that dies in the middle of its work.
func (s *testRelay) dies(t *testing.T, handler func()) {
	t.Helper()
	defer func() {
		s.front.before = nil
		s.table.Before = nil
		s.table.After = nil
		if recover() == nil {
			t.Error("the handler does not die")
		}
	}()
	handler()
}

// answered reports whether the last frame on a connection is of a kind.
func (l *testConn) answered(is func(*skaldpb.RelayFrame) bool) bool {
	return len(l.got) > 0 && is(l.got[len(l.got)-1])
}

// later lets time pass and runs what is due then.
func (s *testRelay) later(d time.Duration) {
	s.now = s.now.Add(d)
	s.runJobs()
}

// member is the item of an actor, nil if there is none.
func (s *testRelay) member(t *testing.T, i int) *relay.Member {
	t.Helper()
	m, err := s.r.GetMember(context.Background(), group, hex.EncodeToString(actors[i].pub))
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func memberItem(i int) table.Key {
	return table.Key{Partition: relay.GroupPrefix + group, Sort: "m/" + hex.EncodeToString(actors[i].pub)}
}

func connItem(l *testConn) table.Key {
	return table.Key{Partition: relay.ConnPartition + string(l.id), Sort: "c"}
}

// item reads an item without the hooks of the test.
func (s *testRelay) item(t *testing.T, k table.Key) (table.Item, bool) {
	t.Helper()
	before := s.table.Before
	after := s.table.After
	s.table.Before = nil
	s.table.After = nil
	defer func() {
		s.table.Before = before
		s.table.After = after
	}()
	it, err := s.table.Get(context.Background(), k)
	if errors.Is(err, table.ErrNotFound) {
		return it, false
	}
	if err != nil {
		t.Fatal(err)
	}
	return it, true
}

// onceBefore does something, once, before the first step of a kind; onceAfter
// after it.
func (s *testRelay) onceBefore(is func(relay.Step) bool, do func() error) {
	s.table.Before = once(func() { s.table.Before = nil }, is, do)
}

func (s *testRelay) onceAfter(is func(relay.Step) bool, do func() error) {
	s.table.After = once(func() { s.table.After = nil }, is, do)
}

func once(end func(), is func(relay.Step) bool, do func() error) func(relay.Step) error {
	return func(step relay.Step) error {
		if !is(step) {
			return nil
		}
		end()
		return do()
	}
}

func fails() error { return errTrouble }

// writes returns a predicate that matches the steps that write an item.
func writes(k table.Key) func(relay.Step) bool {
	return func(step relay.Step) bool { return !step.Read && step.Touches(k) }
}

// deliver delivers a frame with the given id, so that a test can redeliver it, and returns the
// handler's error.
func (s *testRelay) deliver(l *testConn, f *skaldpb.RelayFrame, id string) error {
	data, err := proto.Marshal(f)
	if err != nil {
		return err
	}
	_, err = s.r.Frame(context.Background(), gateway.FrameEvent{Conn: l.id, ID: id, Data: data, At: s.now})
	return err
}

func numbered(n int) (words []string) {
	for i := range n {
		words = append(words, fmt.Sprint("number ", i))
	}
	return words
}
