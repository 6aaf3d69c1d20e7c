package agentknock

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gobwas/ws/wsutil"
)

// TestDeskKeepsItsContract makes random calls, answers, refusals and outages, and compares what the relay has read
// with the contract in the comment of Desk after each one. -run 'Contract/seed_7$' repeats a seed.
func TestDeskKeepsItsContract(t *testing.T) {
	for seed := range uint64(120) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newDeskScenario(t, seed)
				for range 40 {
					s.step()
					s.check()
				}
				s.stop()
				s.check()
			})
		})
	}
}

// deskCall is what the checker knows about a call of Respond or SetClientState.
type deskCall struct {
	frame   Frame
	encoded string
	cancel  context.CancelFunc // of a change
	result  chan error         // of a change
	// connectedAt is the first moment since the call at which there was a connection.
	connectedAt time.Time
	// released says that a response, a cancelled call or Stop has ended the wait of a change.
	released bool
	// refused says that the call has met a retryable refusal, and answered that it has its final answer.
	refused, answered bool
	// fails says that the final answer to a change is a refusal, and returned that its result has been checked.
	fails, returned bool
}

func (c *deskCall) isChange() bool { return c.frame.Type == SetClientState }

func (c *deskCall) String() string {
	return fmt.Sprintf("%s(client %s, %s%s)", c.frame.Type, c.frame.ClientID[25:], c.frame.State, strings.TrimPrefix(c.frame.RequestID, nthID(0)[:24]))
}

// deskScenario is a desk and its mock relay.
type deskScenario struct {
	t      *testing.T
	random *rand.Rand
	desk   *Desk
	calls  []*deskCall
	// unusedChanges lets each change occur once, so that a frame identifies its call.
	unusedChanges []Frame
	// callback is what OnMessage does next.
	callback chan func()

	dialled      chan net.Conn
	conn         net.Conn // nil during an outage
	offlineSince time.Time

	mu   sync.Mutex
	read []string // on the latest connection
	// handled is how many of readCalls the relay has answered.
	handled int
}

const scenarioClients = 3

func newDeskScenario(t *testing.T, seed uint64) *deskScenario {
	s := &deskScenario{
		t:            t,
		random:       rand.New(rand.NewPCG(seed, 0)),
		callback:     make(chan func(), 1),
		dialled:      make(chan net.Conn, 1),
		offlineSince: time.Now(),
	}
	for n := range scenarioClients {
		for _, state := range []string{"active", "suspended", "revoked"} {
			s.unusedChanges = append(s.unusedChanges, Frame{Type: SetClientState, ClientID: nthID(n), State: state})
		}
	}
	relay := inMemory(func(c net.Conn) {
		s.dialled <- c
		<-t.Context().Done()
	})
	options := DeskOptions{OnMessage: func(Incoming) { (<-s.callback)() }, Pause: time.Microsecond}
	s.desk = NewDevice(relay, time.Now()).Start(t.Context(), options)
	t.Cleanup(s.desk.Stop)
	return s
}

func (s *deskScenario) step() {
	steps := []func(){s.respond, s.respond, s.change, s.change, s.change, s.giveUp, s.sleep, s.sleep}
	if s.conn != nil {
		steps = append(steps, s.answer, s.answer, s.answer, s.answer, s.refuse, s.disconnect)
	} else {
		steps = append(steps, s.connect, s.connect)
	}
	if s.conn == nil && time.Since(s.offlineSince) > dialTimeout/2 {
		steps = []func(){s.connect} // before the desk gives up the attempt that waits in s.dialled
	}
	steps[s.random.IntN(len(steps))]()
	synctest.Wait()
}

func (s *deskScenario) record(f Frame) *deskCall {
	c := &deskCall{frame: f, encoded: string(f.Encode())}
	if s.conn != nil {
		c.connectedAt = time.Now()
	}
	s.calls = append(s.calls, c)
	return c
}

// invoke calls f, at times from inside OnMessage.
func (s *deskScenario) invoke(f func()) {
	if s.conn == nil || s.random.IntN(2) == 0 {
		f()
		return
	}
	s.callback <- f
	s.send(nth(1000+len(s.calls), messageOf(Request)))
}

func (s *deskScenario) send(f Frame) {
	if err := say(s.conn, f); err != nil {
		s.t.Fatal(err)
	}
}

// releaseThrough marks the last change that matches as released, and all changes before it.
func (s *deskScenario) releaseThrough(matches func(*deskCall) bool) {
	found := false
	for _, c := range slices.Backward(s.calls) {
		found = found || c.isChange() && matches(c)
		c.released = c.released || found
	}
}

func (s *deskScenario) respond() {
	client := nthID(s.random.IntN(scenarioClients))
	c := s.record(Frame{Type: Message, ClientID: client, RequestID: nthID(len(s.calls)), Kind: Response, Payload: json.RawMessage(`1`)})
	s.t.Log(c)
	s.releaseThrough(func(other *deskCall) bool { return other.frame.ClientID == client })
	s.invoke(func() { s.desk.Respond(client, c.frame.RequestID, c.frame.Payload) })
}

func (s *deskScenario) change() {
	if len(s.unusedChanges) == 0 {
		return
	}
	i := s.random.IntN(len(s.unusedChanges))
	c := s.record(s.unusedChanges[i])
	s.unusedChanges = slices.Delete(s.unusedChanges, i, i+1)
	s.t.Log(c)
	ctx, cancel := context.WithCancel(s.t.Context())
	c.cancel = cancel
	c.result = make(chan error, 1)
	call := func() { c.result <- s.desk.SetClientState(ctx, c.frame.ClientID, c.frame.State) }
	if s.random.IntN(8) > 0 {
		go call()
		return
	}
	s.cancel(c) // OnMessage must not wait for the desk, so this is how it can make the call itself
	s.invoke(call)
}

func (s *deskScenario) giveUp() {
	if len(s.calls) == 0 {
		return
	}
	if c := s.calls[s.random.IntN(len(s.calls))]; c.isChange() {
		s.cancel(c)
	}
}

func (s *deskScenario) cancel(c *deskCall) {
	s.t.Log("cancel", c)
	c.cancel()
	s.releaseThrough(func(other *deskCall) bool { return other == c })
}

func (s *deskScenario) sleep() {
	d := time.Duration(1+s.random.IntN(4)) * time.Second
	s.t.Log("sleep", d)
	time.Sleep(d)
}

func (s *deskScenario) connect() {
	s.t.Log("connect")
	conn := <-s.dialled
	upgrade(conn)
	s.conn = conn
	s.read = nil
	s.handled = 0
	for _, c := range s.calls {
		if c.connectedAt.IsZero() {
			c.connectedAt = time.Now()
		}
	}
	go func() {
		defer conn.Close()
		for {
			data, err := wsutil.ReadClientText(conn)
			if err != nil {
				return
			}
			s.mu.Lock()
			s.read = append(s.read, string(data))
			s.mu.Unlock()
		}
	}()
}

func (s *deskScenario) disconnect() {
	s.t.Log("disconnect")
	s.conn.Close()
	s.conn = nil
	s.offlineSince = time.Now()
	time.Sleep(time.Second) // longer than the desk's pause, whose jitter is not seeded
}

// backlog returns the calls whose frames the relay has read on this connection and not answered, in the order of reading.
// It includes the repetitions of answered changes.
func (s *deskScenario) backlog() []*deskCall { return s.readCalls()[s.handled:] }

// readCalls returns the call of each response and change that the relay has read on this connection.
func (s *deskScenario) readCalls() (calls []*deskCall) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, data := range s.read {
		if i := slices.IndexFunc(s.calls, func(c *deskCall) bool { return c.encoded == data }); i >= 0 {
			calls = append(calls, s.calls[i])
		}
	}
	return calls
}

// unanswered is backlog without the repetitions.
func (s *deskScenario) unanswered() []*deskCall {
	return slices.DeleteFunc(s.backlog(), func(c *deskCall) bool { return c.answered })
}

// answer gives the oldest frame its final answer. A repetition gets the same answer as before.
func (s *deskScenario) answer() {
	waiting := s.backlog()
	if len(waiting) == 0 {
		return
	}
	c := waiting[0]
	s.t.Log("answer", c)
	s.handled++
	if c.isChange() && !c.answered {
		c.fails = s.random.IntN(4) == 0
	}
	c.answered = true
	switch {
	case !c.isChange():
		s.send(Frame{Type: Ack, ClientID: c.frame.ClientID, RequestID: c.frame.RequestID, Kind: Response})
	case c.fails:
		s.send(Frame{Type: Error, Code: "UNKNOWN_CLIENT", Text: "no"})
	default:
		s.send(Frame{Type: ClientState, ClientID: c.frame.ClientID, State: c.frame.State})
	}
	synctest.Wait()
	s.checkResults()
}

// checkResults checks that each change's answer has reached its own caller, unless the call has a reason to wait.
func (s *deskScenario) checkResults() {
	backlog := s.backlog()
	for _, c := range s.calls {
		if !c.isChange() || !c.answered || c.returned {
			continue
		}
		select {
		case err := <-c.result:
			c.returned = true
			if _, failed := errors.AsType[*RelayError](err); failed != c.fails && !errors.Is(err, context.Canceled) {
				s.t.Fatalf("%s = %v, want a refusal: %t", c, err, c.fails)
			}
		default:
			// A refusal is ambiguous while another change is in flight, and the repetition of c waits for its client's refusals.
			failedForClient := func(other *deskCall) bool {
				return other.fails && other.frame.ClientID == c.frame.ClientID
			}
			isAmbiguous := slices.ContainsFunc(s.calls, failedForClient) && slices.ContainsFunc(backlog, (*deskCall).isChange)
			if !isAmbiguous && !slices.Contains(backlog, c) {
				s.t.Fatalf("%s has not returned, although the relay has answered all but %s", c, backlog)
			}
		}
	}
}

// refuse gives the oldest frame a retryable refusal, at which the desk drops the connection.
func (s *deskScenario) refuse() {
	waiting := s.backlog()
	if len(waiting) == 0 {
		return
	}
	c := waiting[0]
	s.t.Log("refuse", c)
	c.refused = true
	refusal := Frame{Type: Error, Code: "RATE_LIMITED", Text: "no", Retryable: true}
	if !c.isChange() {
		refusal.ClientID = c.frame.ClientID
		refusal.RequestID = c.frame.RequestID
	}
	s.send(refusal)
	synctest.Wait()
	s.disconnect()
}

func (s *deskScenario) stop() {
	s.t.Log("stop")
	s.releaseThrough(func(*deskCall) bool { return true })
	s.desk.Stop()
	synctest.Wait()
}

func (s *deskScenario) check() {
	if s.conn == nil {
		return
	}
	written := s.unanswered()
	open := slices.DeleteFunc(slices.Clone(s.calls), func(c *deskCall) bool { return c.answered })
	for i, c := range open {
		earlier := open[:i]
		position := slices.Index(written, c)
		if position < 0 {
			if !c.mayWaitFor(earlier) {
				s.t.Fatalf("the relay read %s, want %s too", written, c)
			}
			continue
		}
		if c.mustWaitFor(earlier) {
			s.t.Fatalf("the relay read %s, want %s to wait", written, c)
		}
		for _, before := range earlier {
			if before.mustPrecede(c) && !slices.Contains(written[:position], before) {
				s.t.Fatalf("the relay read %s, want %s before %s", written, before, c)
			}
		}
	}
}

func (c *deskCall) mustPrecede(later *deskCall) bool {
	if c.isChange() && later.isChange() {
		return true
	}
	return c.frame.ClientID == later.frame.ClientID && !c.refused
}

// mayWaitFor reports whether one of the earlier, unanswered calls is a reason why c has not been written.
func (c *deskCall) mayWaitFor(earlier []*deskCall) bool {
	if !c.isChange() || c.released || time.Since(c.connectedAt) >= 5*time.Second {
		return false
	}
	return slices.ContainsFunc(earlier, func(before *deskCall) bool {
		return before.isChange() || before.frame.ClientID == c.frame.ClientID && c.frame.State != "active"
	})
}

// mustWaitFor is mayWaitFor without the responses that a refusal may have moved behind c.
func (c *deskCall) mustWaitFor(earlier []*deskCall) bool {
	isMoved := func(before *deskCall) bool { return before.refused && !before.isChange() }
	return c.mayWaitFor(slices.DeleteFunc(slices.Clone(earlier), isMoved))
}
