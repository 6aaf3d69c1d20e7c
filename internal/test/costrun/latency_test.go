package costrun

import (
	"context"
	"fmt"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/test/emulator/apigwtest"
	sk "blindpost/shared/client/skald"
)

// Latencies outside the functions. AWS does not charge for them, so only timed variants include them.
const (
	roundTrip      = 40 * time.Millisecond // between a client and API Gateway
	gatewayTime    = 10 * time.Millisecond // from API Gateway to the target of a route
	invocationTime = 15 * time.Millisecond
	queueTime      = 28 * time.Millisecond // from a FIFO queue to Lambda, at the median
	slowerPost     = 5 * time.Millisecond  // a post takes this much longer than postTime until it leaves AWS

	// returnTime is how long a process needs to return its result and ask for the next event. Without it, Go's scheduler
	// would decide whether an event that arrives just as the handler returns gets that process or a cold start.
	returnTime = 100 * time.Microsecond

	idleBefore = 20 * time.Minute
)

var (
	tunedStack = variant{timed: true, memory: tunedMemory}
	// replacedProcesses is the same stack just after Lambda has replaced its processes.
	replacedProcesses = variant{timed: true, memory: tunedMemory, cold: true}
)

// waits are what a person waits for after idleBefore.
type waits struct {
	push        time.Duration // from `ask` until the push leaves, if the computer is connected
	dialAndPush time.Duration // the same if its background process has ended, so that it connects first
	card        time.Duration // from the app's dial until it has the text of a long card
}

func (w waits) String() string {
	return fmt.Sprintf("push %v, or %v if the computer connects first; card %v", w.push, w.dialAndPush, w.card)
}

// After 20 idle minutes, the stack's tuning (more memory, early initialization and keep-warm calls) must make a push and
// the opening of a request much faster than without it. docs/relay/performance.md has the logged figures.
func TestFastWhenCold(t *testing.T) {
	untuned := measureWaits(t, variant{timed: true, memory: smallMemory, lazy: true, cold: true})
	notWarm := measureWaits(t, replacedProcesses)
	tuned := measureWaits(t, tunedStack)
	t.Logf("256 MB, clients on demand, not kept warm: %v", untuned)
	t.Logf("the stack, if Lambda has just replaced its processes: %v", notWarm)
	t.Logf("the stack: %v", tuned)
	if tuned.dialAndPush > time.Second {
		t.Errorf("a computer that has to connect first waits %v for its push, want at most a second", tuned.dialAndPush)
	}
	if ratio := tuned.push.Seconds() / untuned.push.Seconds(); ratio > 0.3 {
		t.Errorf("a push takes %.2f of the untuned time, want at most 0.3", ratio)
	}
	if ratio := tuned.card.Seconds() / untuned.card.Seconds(); ratio > 0.55 {
		t.Errorf("a card takes %.2f of the untuned time, want at most 0.55", ratio)
	}
}

// measureWaits returns the medians of three rounds, because a round may meet a sweep or the end of a connection.
func measureWaits(t *testing.T, b variant) (median waits) {
	synctest.Test(t, func(t *testing.T) {
		s := openVariant(t, 1, 0, nil, b)
		heard := make(chan sk.Message, 16)
		h := s.newHousehold(0, func() func(context.Context, sk.Event) {
			return func(_ context.Context, e sk.Event) {
				if m, ok := e.(sk.Message); ok {
					heard <- m
				}
			}
		})
		var pushes, dialsAndPushes, cards []time.Duration
		for range 3 {
			idle()
			asked := time.Now()
			h.sendToPhone(h.phones[0], promptTitleBytes, false)
			idle()
			pushes = append(pushes, s.provider.firstRequestAfter(t, asked).Sub(asked))
			cards = append(cards, h.openCard(heard))
		}
		h.end()
		for range 3 {
			idle()
			asked := time.Now()
			stop := h.restartAgent()
			h.sendToPhone(h.phones[0], promptTitleBytes, false)
			time.Sleep(time.Minute)
			h.openCard(heard)
			stop()
			dialsAndPushes = append(dialsAndPushes, s.provider.firstRequestAfter(t, asked).Sub(asked))
		}
		slices.Sort(pushes)
		slices.Sort(dialsAndPushes)
		slices.Sort(cards)
		median = waits{push: pushes[1], dialAndPush: dialsAndPushes[1], card: cards[1]}
		time.Sleep(time.Minute)
		if worst := s.log.problems(); worst != "" {
			t.Errorf("logged: %s", worst)
		}
	})
	return median
}

// restartAgent starts the agent again from its stored state, as `ask` does with a background process that has ended.
func (h *household) restartAgent() (stop func()) {
	agent, err := sk.NewAgent(h.config)
	if err != nil {
		h.t.Fatal(err)
	}
	h.agent = agent
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- agent.Run(ctx) }()
	stop = func() {
		cancel()
		if err := <-ended; err != nil {
			h.t.Errorf("the agent ended: %v", err)
		}
	}
	connecting, cancelWait := context.WithTimeout(ctx, h.connectTimeout)
	defer cancelWait()
	if err := agent.WaitConnected(connecting); err != nil {
		h.t.Errorf("the agent does not connect again: %v", err)
	}
	return stop
}

// idle waits for idleBefore, and then until the schedule is neither due nor just done.
func idle() {
	time.Sleep(time.Until(time.Now().Add(idleBefore).Truncate(sweepEvery).Add(sweepEvery + scheduleOffset)))
}

// openCard has the first phone connect, get the announcement that waits, and fetch its text.
func (h *household) openCard(heard <-chan sk.Message) time.Duration {
	phone := h.phones[0]
	ctx, closeApp := context.WithTimeout(context.Background(), h.connectTimeout)
	defer closeApp()
	arrives := func(live bool) {
		select {
		case m := <-heard:
			if m.Live != live {
				h.t.Errorf("a message is live: %v, want %v", m.Live, live)
			}
		case <-ctx.Done():
			h.t.Error("a message of the card has not come")
		}
	}
	dialled := time.Now()
	ended := make(chan error, 1)
	go func() { ended <- phone.Run(ctx) }()
	arrives(false)
	h.sendToAgent(phone, promptReplyBytes, true)
	arrives(true)
	h.sendToPhone(phone, promptBodyBytes, true)
	arrives(true)
	took := time.Since(dialled)
	time.Sleep(5 * time.Second)
	closeApp()
	if err := <-ended; err != nil {
		h.t.Errorf("a phone ended: %v", err)
	}
	return took
}

// wait sleeps for d if the variant is timed.
func (b variant) wait(d time.Duration) {
	if b.timed {
		time.Sleep(d)
	}
}

// route adds the latency between API Gateway and a function.
func (b variant) route(f apigwtest.Function) apigwtest.Function {
	return func(ctx context.Context, payload []byte) ([]byte, error) {
		b.wait(gatewayTime)
		return f(ctx, payload)
	}
}

// internet delays a client's connection by roundTrip, as it does TCP's handshake.
func (b variant) internet(far net.Conn) net.Conn {
	if !b.timed {
		return far
	}
	time.Sleep(roundTrip)
	client, near := net.Pipe()
	go copyDelayed(far, near, roundTrip/2)
	go copyDelayed(near, far, roundTrip/2+slowerPost)
	return client
}

// copyDelayed copies with a delay, and closes to when from has ended.
func copyDelayed(to, from net.Conn, delay time.Duration) {
	type packet struct {
		data    []byte
		arrival time.Time
	}
	packets := make(chan packet, 1024)
	go func() {
		defer close(packets)
		for {
			data := make([]byte, 4096)
			n, err := from.Read(data)
			if err != nil {
				return
			}
			packets <- packet{data[:n], time.Now().Add(delay)}
		}
	}()
	for p := range packets {
		time.Sleep(time.Until(p.arrival))
		_, _ = to.Write(p.data) // a peer that has gone shows in the other direction
	}
	_ = to.Close()
}
