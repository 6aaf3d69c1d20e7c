package costrun

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/aws/cost"
	"blindpost/internal/test/emulator/apigwtest"
	sk "blindpost/shared/client/skald"
	"blindpost/shared/dialect/skald"
)

// The traffic of a household, which is one agent and its phones. A day has 200 stored and 2,000
// live messages.
const (
	phones   = 2
	sessions = 10 // of each phone, spread over 15 hours
	// Messages sent to the sleeping phone before a session, each with a push.
	storedWhileAsleep = 6
	// Live requests from the phone in a session, and live answers to each.
	questions = 20
	answers   = 4
	// Stored messages in each direction in a session.
	storedEachWay = 2

	storedBytes = 500 // of the payload, before it is encrypted
	liveBytes   = 300
)

const (
	firstSession    = 8 * time.Hour
	betweenPhones   = 42 * time.Minute
	betweenSessions = 84 * time.Minute
	sleepBefore     = 20 * time.Minute
	betweenAsks     = 36 * time.Second
	betweenAnswer   = 500 * time.Millisecond
	// scheduleOffset keeps a household's traffic apart from the schedule's calls. Otherwise chance
	// would decide whether Lambda needs a second process.
	scheduleOffset = 37 * time.Second
	// No two households do the same at the same moment.
	betweenHouseholds = 197*time.Second + 300*time.Millisecond
)

// The stored and live messages of a day.
const (
	storedADay = phones * sessions * (storedWhileAsleep + 2*storedEachWay)
	liveADay   = phones * sessions * questions * (1 + answers)
)

// day describes the simulated day in words.
func day() []string {
	session := questions * betweenAsks
	return []string{
		fmt.Sprintf("an agent that is always connected, and %d phones that are opened %d times a day each, for %.0f minutes", phones, sessions, session.Minutes()),
		fmt.Sprintf("%d stored messages of %d bytes: %d to each phone while it sleeps, with a push each, and %d each way while it is open, each time",
			storedADay, storedBytes, storedWhileAsleep, storedEachWay),
		fmt.Sprintf("%d live messages of %d bytes: while it is open, a phone asks every %.0f seconds and gets %d answers, half a second apart",
			liveADay, liveBytes, betweenAsks.Seconds(), answers),
		fmt.Sprintf("API Gateway ends each connection after %.0f hours, and the agent connects again", maxAge.Hours()),
		"agent and phones use acknowledged delivery",
		"the clock calls the sweeper every minute, and keeps connect and message warm",
	}
}

// Day simulates a day with a number of households, and returns its usage.
func Day(t *testing.T, households int, connectionAge time.Duration) cost.Use {
	return dayOf(t, households, connectionAge, variant{})
}

func dayOf(t *testing.T, households int, connectionAge time.Duration, b variant) (use cost.Use) {
	synctest.Test(t, func(t *testing.T) {
		s := openVariant(t, 1, connectionAge, nil, b)
		var all []*household
		for n := range households {
			all = append(all, s.newHousehold(n, nil))
		}
		time.Sleep(time.Until(time.Now().Truncate(time.Hour).Add(2*time.Hour + scheduleOffset)))
		begin := time.Now()
		before := s.read()
		var wg sync.WaitGroup
		for n, h := range all {
			for i := range h.phones {
				wg.Go(func() { h.phoneDay(i, begin.Add(time.Duration(n)*betweenHouseholds)) })
			}
		}
		wg.Wait()
		time.Sleep(time.Until(begin.Add(24 * time.Hour)))
		use = s.read().since(before)
		// Only a peer that acknowledges has this job: one for each backlog, and one for each stored
		// message that finds it connected.
		if got, want := s.queues.ackTimeouts.Load(), int64(households*phones*sessions*(1+2*storedEachWay)); got < want*95/100 {
			t.Errorf("%d jobs have waited for an acknowledgement, want about %d", got, want)
		}
		for _, h := range all {
			h.check()
			h.end()
		}
		time.Sleep(time.Minute) // let the disconnects be handled
		if worst := s.log.problems(); worst != "" {
			t.Errorf("logged: %s", worst)
		}
		if dead := s.stack.Queues.Dead(s.stack.Ingress); len(dead) > 0 {
			t.Errorf("dead letters: %v", dead)
		}
	})
	return use
}

// household is an agent and its phones, through one day.
type household struct {
	t      *testing.T
	agent  *sk.Agent
	config sk.AgentConfig
	phones []*sk.Client
	ended  chan error
	stop   context.CancelFunc
	once   sync.Once
	// connectTimeout is how long a peer may take to connect.
	connectTimeout time.Duration

	stored, live atomic.Int64 // messages received
}

// newHousehold pairs household number n. hear, if set, makes the handler of each peer's events.
func (s *simulation) newHousehold(n int, hear func() func(context.Context, sk.Event)) *household {
	ctx, cancel := context.WithCancel(context.Background())
	h := &household{t: s.t, ended: make(chan error, 1), stop: cancel, connectTimeout: time.Minute}
	transport := s.api.Client().Transport.(*http.Transport)
	config := func() sk.Config {
		onEvent := h.onEvent
		if hear != nil {
			onEvent = hear()
		}
		return sk.Config{
			Store: &sk.MemoryStore{}, OnEvent: onEvent, DisableAcks: s.disableAcks,
			Dial: sk.DialOptions{TLSConfig: cloneTLS(transport.TLSClientConfig), DialContext: s.dialFrom(n)},
		}
	}
	url := s.api.URL() + "/" + apigwtest.Stage
	if s.variant.edge != "" {
		url = s.api.URL() + skald.Path
	}
	var err error
	h.config = sk.AgentConfig{Config: config(), URL: url, Policy: sk.TrustRelay}
	h.agent, err = sk.NewAgent(h.config)
	if err != nil {
		s.t.Fatal(err)
	}
	s.onNewID("skald/" + h.agent.Identity().Namespace().Hex())
	go func() { h.ended <- h.agent.Run(ctx) }()
	s.t.Cleanup(h.end)
	waitCtx, cancelWait := context.WithTimeout(ctx, 2*time.Minute) // in a bubble nothing else ends the wait
	defer cancelWait()
	if err := h.agent.WaitConnected(waitCtx); err != nil {
		s.t.Fatalf("the agent does not connect: %v; logged: %s", err, s.log.problems())
	}
	for i := range phones {
		c, err := sk.NewClient(sk.ClientConfig{Config: config(), URL: url, DeviceToken: fmt.Sprintf("token-of-%p-%d", h, i)})
		if err != nil {
			s.t.Fatal(err)
		}
		pairing, err := h.agent.StartPairing(waitCtx, time.Minute)
		if err != nil {
			s.t.Fatal(err)
		}
		if err := c.Pair(waitCtx, pairing.QR); err != nil {
			s.t.Fatal(err)
		}
		time.Sleep(30 * time.Second) // the agent authorises it
		h.phones = append(h.phones, c)
	}
	return h
}

func cloneTLS(c *tls.Config) *tls.Config { return c.Clone() }

func (h *household) onEvent(_ context.Context, e sk.Event) {
	switch e := e.(type) {
	case sk.Message:
		if e.Live {
			h.live.Add(1)
		} else {
			h.stored.Add(1)
		}
	case sk.Fault:
		h.t.Errorf("the relay says %v", e.Err)
	}
}

// phoneDay is the day of one phone, and of the agent as far as it talks to that one.
func (h *household) phoneDay(i int, begin time.Time) {
	phone := h.phones[i]
	for n := range sessions {
		opens := begin.Add(firstSession + time.Duration(n)*betweenSessions + time.Duration(i)*betweenPhones)
		h.session(phone, opens)
	}
}

// session is one time that a phone is opened, with the messages that wake it.
func (h *household) session(phone *sk.Client, opens time.Time) {
	time.Sleep(time.Until(opens.Add(-sleepBefore)))
	for range storedWhileAsleep {
		h.sendToPhone(phone, storedBytes, false)
		time.Sleep(time.Minute)
	}
	time.Sleep(time.Until(opens))
	ctx, closeApp := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- phone.Run(ctx) }()
	waitCtx, cancelWait := context.WithTimeout(ctx, h.connectTimeout)
	if err := phone.WaitConnected(waitCtx); err != nil {
		h.t.Errorf("a phone does not connect: %v", err)
	}
	cancelWait()
	for q := range questions {
		ask := time.Now()
		h.sendToAgent(phone, liveBytes, true)
		time.Sleep(betweenAnswer)
		for range answers {
			h.sendToPhone(phone, liveBytes, true)
			time.Sleep(betweenAnswer)
		}
		if q < storedEachWay {
			h.sendToAgent(phone, storedBytes, false)
			h.sendToPhone(phone, storedBytes, false)
		}
		time.Sleep(time.Until(ask.Add(betweenAsks)))
	}
	closeApp()
	if err := <-ended; err != nil {
		h.t.Errorf("a phone ended: %v", err)
	}
}

// sendToPhone sends a message from the agent. If the agent is reconnecting, it waits for that.
func (h *household) sendToPhone(phone *sk.Client, size int, live bool) {
	h.send(h.agent.WaitConnected, func(ctx context.Context) error {
		p, err := h.agent.NewPayload(sk.KindInboxUpdate, filled(size))
		if err != nil {
			return err
		}
		return h.agent.Send(ctx, phone.Identity().PublicKey(), p, live)
	})
}

func (h *household) sendToAgent(phone *sk.Client, size int, live bool) {
	h.send(phone.WaitConnected, func(ctx context.Context) error {
		p, err := phone.NewPayload(sk.KindInboxRequest, filled(size))
		if err != nil {
			return err
		}
		return phone.Send(ctx, p, live)
	})
}

func (h *household) send(connected, send func(context.Context) error) {
	ctx, cancel := context.WithTimeout(context.Background(), h.connectTimeout)
	defer cancel()
	for {
		err := send(ctx)
		if err == nil {
			return
		}
		if !errors.Is(err, sk.ErrNotConnected) {
			h.t.Errorf("failed to send: %v", err)
			return
		}
		time.Sleep(time.Second) // the client takes a moment to notice a broken connection
		if err := connected(ctx); err != nil {
			h.t.Errorf("failed to send: %v", err)
			return
		}
	}
}

// filled returns a body for a payload of size bytes.
func filled(size int) map[string]string {
	const around = 110 // version, kind, id, time, name and quotes
	return map[string]string{"text": strings.Repeat("x", size-around)}
}

// check expects that the messages have come, so that real work was counted. A live message
// that is written while API Gateway ends a connection may be lost.
func (h *household) check() {
	stored := h.stored.Load()
	live := h.live.Load()
	if stored != storedADay || live < liveADay*99/100 || live > liveADay {
		h.t.Errorf("%d of %d stored and %d of %d live messages have come", stored, storedADay, live, liveADay)
	}
}

// end stops the agent. It can be called twice, because the test's cleanup calls it too.
func (h *household) end() {
	h.stop()
	h.once.Do(func() {
		if err := <-h.ended; err != nil {
			h.t.Errorf("the agent ended: %v", err)
		}
	})
}
