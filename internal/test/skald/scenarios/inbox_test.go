package scenarios

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/internal/app/card"
	"blindpost/internal/app/inbox"
	"blindpost/internal/app/inbox/inboxtest"
	"blindpost/internal/test/util/shortform"
	"blindpost/shared/client/skald"
	"blindpost/shared/push"
)

// These tests run skald.Inbox, the computer's side of `ask` and `notify`, against a real relay and a simulated
// phone on fake time. A card is a request as the phone shows it, and a message "rings" when it is pushed.

// computer is an agent with an inbox, whose network can change silently.
type computer struct {
	*skald.Inbox
	*endpoint
	disk *disk
	dial skald.DialOptions
	// network numbers the current network. Connections of earlier ones carry nothing, and with 0
	// dialling hangs.
	network atomic.Int64
}

// disk is a store that can be full.
type disk struct {
	*skald.MemoryStore
	full atomic.Bool
}

var errDiskFull = errors.New("no space left on device")

func (d *disk) Save(s skald.State) error {
	if d.full.Load() {
		return errDiskFull
	}
	return d.MemoryStore.Save(s)
}

type networkConn struct {
	net.Conn
	dead  func() bool
	open  context.Context
	close context.CancelFunc
}

func (c networkConn) Close() error {
	c.close()
	return c.Conn.Close()
}

func (c networkConn) Write(b []byte) (int, error) {
	if c.dead() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c networkConn) Read(b []byte) (int, error) {
	for {
		n, err := c.Conn.Read(b)
		switch {
		case !c.dead():
			return n, err
		case err != nil: // not even the end arrives
			<-c.open.Done()
			return 0, err
		}
	}
}

func (w *world) computer(dial skald.DialOptions, store *skald.MemoryStore, changes ...func(*skald.Config)) *computer {
	d := &computer{endpoint: &endpoint{w: w}, disk: &disk{MemoryStore: store}, dial: dial}
	d.network.Store(1)
	own := dial
	own.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		on := d.network.Load()
		if on == 0 {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		c, err := dial.DialContext(ctx, network, address)
		open, closed := context.WithCancel(context.Background())
		return networkConn{c, func() bool { return d.network.Load() != on }, open, closed}, err
	}
	config := skald.Config{Store: d.disk, Dial: own}
	for _, change := range changes {
		change(&config)
	}
	var err error
	d.Inbox, err = skald.NewInbox(skald.InboxConfig{
		Label:  "desk",
		Config: config, URL: "ws://localhost", Policy: skald.TrustRelay,
	})
	w.must(err)
	d.run(d.Run, d.Connect)
	return d
}

// webApp simulates a phone that understands cards.
type webApp struct {
	inboxtest.Phone
	*endpoint
	client *skald.Client
	clock  time.Duration

	// alarms counts those that have arrived. It does not decrypt them.
	alarms atomic.Int64

	notesMu sync.Mutex
	notes   []string
}

// app pairs a phone with a push token, lets it announce its features, and disconnects it.
func (d *computer) app() *webApp {
	w := d.w
	a := &webApp{endpoint: &endpoint{w: d.w}}
	var err error
	a.client, err = skald.NewClient(skald.ClientConfig{Platform: skald.PlatformAndroid, Store: &a.store, Dial: d.dial, OnEvent: a.handle})
	w.must(err)
	a.client.SetDeviceToken("the token")
	window, err := d.Agent().StartPairing(w.within(time.Minute), 0)
	w.must(err)
	w.must(a.client.Pair(w.within(time.Minute), window.QR))
	w.Sleep(time.Second)
	a.wake()
	a.stop()
	w.Sleep(time.Minute)
	w.Pushes.Take()
	return a
}

func (a *webApp) wake() {
	a.run(a.client.Run, a.client.WaitConnected)
	a.w.Sleep(time.Second)
}

func (a *webApp) handle(_ context.Context, e skald.Event) {
	switch e := e.(type) {
	case skald.Connected, skald.PresenceChange:
		a.send(inboxtest.Connected())
	case skald.Dropped:
		var alarm interface{ SealedAlarm() skald.Sealed }
		if errors.As(e.Err, &alarm) {
			a.alarms.Add(1)
		}
	case skald.Message:
		replies, err := a.Receive(string(e.Payload.Kind), e.Payload.Body)
		var n skald.Notification
		if err := errors.Join(err, e.Payload.Decode(&n)); err != nil {
			a.w.T.Error(err)
		}
		for _, r := range replies {
			a.send(r)
		}
		if e.Payload.Kind == skald.KindNotification {
			a.notesMu.Lock()
			defer a.notesMu.Unlock()
			a.notes = append(a.notes, n.Body)
		}
	}
}

func (a *webApp) send(r inboxtest.Payload) {
	if p, err := a.client.NewPayload(skald.Kind(r.Kind), r.Body); err == nil {
		p.TS += a.clock.Milliseconds()
		_ = a.client.Send(context.Background(), p, r.Live) // the next connection repeats it
	}
}

func (a *webApp) read() []string {
	a.w.Settle()
	a.notesMu.Lock()
	defer a.notesMu.Unlock()
	return slices.Clone(a.notes)
}

func (a *webApp) approve(title string) {
	a.w.T.Helper()
	cards := a.Cards()
	if len(cards) != 1 || cards[0].Card.Title != title {
		a.w.T.Fatalf("the phone shows %d cards, want only the one that was asked", len(cards))
	}
	a.send(cards[0].Answer(card.Response{Yes: true}))
	a.w.Sleep(time.Second)
}

// pendingCall holds the outcome of an inbox call that runs in the background.
type pendingCall struct {
	mu       sync.Mutex
	done     bool
	yes      bool
	err      error
	problems []inbox.Problem
}

func (d *computer) call(timeout time.Duration, do func(context.Context, inbox.Options) (bool, error)) *pendingCall {
	c := &pendingCall{}
	ctx := d.w.within(timeout)
	go func() {
		yes, err := do(ctx, inbox.Options{ConnectTimeout: timeout, Warn: func(w inbox.Warning) {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.problems = append(c.problems, w.Problem)
		}})
		c.mu.Lock()
		defer c.mu.Unlock()
		c.done = true
		c.yes = yes
		c.err = err
	}()
	d.w.Settle()
	return c
}

func (c *pendingCall) String() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return fmt.Sprintf("done %v, yes %v, error %v, warnings %v", c.done, c.yes, c.err, c.problems)
}

func (w *world) wantCall(c *pendingCall, want string) {
	w.T.Helper()
	w.Settle()
	if !strings.Contains(c.String(), want) {
		w.T.Fatalf("the call: %v; want %s", c, want)
	}
}

func (d *computer) ask(title string, timeout time.Duration) *pendingCall {
	return d.call(timeout, func(ctx context.Context, o inbox.Options) (bool, error) {
		a, err := inbox.Of(d).Ask(ctx, inbox.Request{Options: o, Card: card.Card{Type: card.Approval, Title: title}})
		return a.Yes, err
	})
}

func (d *computer) notify(text string, timeout time.Duration) *pendingCall {
	return d.call(timeout, func(ctx context.Context, o inbox.Options) (bool, error) {
		return false, inbox.Of(d).Notify(ctx, inbox.Notification{Body: text}, o)
	})
}

const succeeded = "done true, yes false, error <nil>"

func (w *world) wantPushWithText() {
	w.T.Helper()
	if pushes := w.Pushes.Take(); len(pushes) != 1 || pushes[0].Kind != push.Content {
		w.T.Fatalf("the pushes are %v, want one with the message", pushes)
	}
}

func TestEachOf300PromptsRingsWithItsText(t *testing.T) {
	shortform.Skip(t)
	inBubble(t, func(_ *testing.T, w *world) {
		d := w.computer(w.binary(), &skald.MemoryStore{})
		d.app()
		for i := range 300 {
			d.ask(fmt.Sprint(i, strings.Repeat(" edit", 600)), time.Minute)
			w.Sleep(500 * time.Millisecond)
			w.wantPushWithText()
			w.Sleep(1500 * time.Millisecond)
		}
	})
}

func TestALongNotificationRingsOnceWithItsText(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		d := w.computer(w.binary(), &skald.MemoryStore{})
		a := d.app()
		text := strings.Repeat("a line of a log\n", 3000)
		c := d.notify(text, time.Minute)
		w.Sleep(time.Minute)
		w.wantPushWithText()
		w.wantCall(c, succeeded+", warnings []")
		a.wake()
		if !slices.Equal(a.read(), []string{text}) {
			t.Errorf("the phone has %d notifications, want one with the whole text", len(a.read()))
		}
	})
}

func TestTheCallerHearsOfADeadSubscription(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		w.Loud = true
		d := w.computer(w.binary(), &skald.MemoryStore{})
		d.app()
		w.Pushes.FailNext(push.ErrTokenGone)
		for range 2 {
			c := d.notify("backup failed", time.Minute)
			w.Sleep(time.Second)
			w.wantCall(c, succeeded+", warnings [subscription_gone]")
		}
		w.wantCall(d.ask("Deploy?", time.Minute), "done false, yes false, error <nil>, warnings [subscription_gone]")
	})
}

func TestASilentChangeOfNetwork(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		d := w.computer(w.binary(), &skald.MemoryStore{})
		a := d.app()
		d.network.Add(1)
		c := d.ask("Deploy?", time.Minute)
		w.Sleep(10 * time.Second)
		w.wantPushWithText()
		a.wake()
		d.network.Add(1)
		a.approve("Deploy?")
		w.Sleep(9 * time.Second)
		w.wantCall(c, "yes true")

		w.T.Log("A request outlasts an outage, and rings within 15 s of its end.")
		a.stop()
		for outage := 5 * time.Second; outage < 2*time.Minute; outage += 7 * time.Second {
			w.Sleep(time.Minute)
			w.Pushes.Take()
			before := d.network.Swap(0)
			d.ask("Deploy?", outage+20*time.Second)
			w.Sleep(outage)
			d.network.Store(before + 1)
			w.Sleep(15 * time.Second)
			w.wantPushWithText()
		}
	})
}

// A burst of notifications that exceeds the rate limit of 60 a minute must not hold up a question.
func TestAQuestionOvertakes65Notifications(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		d := w.computer(w.binary(), &skald.MemoryStore{})
		a := d.app()
		a.wake()
		var calls []*pendingCall
		for i := range 65 {
			calls = append(calls, d.notify(fmt.Sprint(i), 20*time.Second))
		}
		question := d.ask("Deploy?", time.Minute)
		w.Sleep(time.Second)
		a.approve("Deploy?")
		w.wantCall(question, "yes true")
		w.Sleep(5 * time.Minute)
		arrived := a.read()
		for i, c := range calls {
			if strings.Contains(c.String(), succeeded) != slices.Contains(arrived, fmt.Sprint(i)) {
				t.Errorf("notification %d: %v; the phone has %v; want success exactly if it arrived", i, c, arrived)
			}
		}
		if len(arrived) < 35 || len(arrived) == 65 {
			t.Errorf("%d notifications have arrived, want 35 to 64", len(arrived))
		}
	})
}

func TestANotificationOutlasts200ExpiredPrompts(t *testing.T) {
	shortform.Skip(t)
	inBubble(t, func(t *testing.T, w *world) {
		d := w.computer(w.binary(), &skald.MemoryStore{})
		a := d.app()
		d.notify("BACKUP FAILED", time.Minute)
		for range 210 {
			d.ask("Edit?", time.Second)
			w.Sleep(2 * time.Second)
		}
		a.wake()
		if !slices.Equal(a.read(), []string{"BACKUP FAILED"}) || len(a.Cards()) > 0 {
			t.Errorf("the phone has %q and %d cards, want only the notification", a.read(), len(a.Cards()))
		}
	})
}

// The computer does not notice that it was replaced, and seals its next message before it connects again. The
// phone must still accept every notification, although the copy has used later message counters.
func TestACopyOfTheStateIsUsedElsewhere(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		d := w.computer(w.binary(), &skald.MemoryStore{})
		a := d.app()
		d.notify("before", time.Minute)
		w.Sleep(time.Second)
		d.network.Add(1)
		state, err := d.disk.Load()
		w.must(err)
		copied := w.computer(w.binary(), skald.NewMemoryStore(state))
		copied.notify("elsewhere", time.Minute)
		w.Sleep(5 * time.Second)
		copied.stop()
		for range 2 {
			c := d.notify("after", time.Minute)
			w.Sleep(15 * time.Second)
			w.wantCall(c, succeeded)
		}
		a.wake()
		if !slices.Equal(a.read(), []string{"before", "elsewhere", "after", "after"}) {
			t.Errorf("the phone has %q, want before, elsewhere, after, after", a.read())
		}
	})
}

func TestALargeRequestIsShownWholeOnEveryFront(t *testing.T) {
	for _, front := range []string{"binary", "text"} {
		t.Run(front, func(t *testing.T) {
			inBubble(t, func(_ *testing.T, w *world) {
				dial := w.binary()
				if front == "text" {
					dial = w.lossyProxy(1).text()
				}
				d := w.computer(dial, &skald.MemoryStore{})
				a := d.app()
				a.wake()
				for _, text := range []string{strings.Repeat("x", 27_000) + " rm -rf", strings.Repeat("\x01", card.MaxSize)} {
					c := d.ask(text, 10*time.Minute)
					w.Sleep(5 * time.Second)
					// The text front reorders parts, of which the phone then drops some. It asks again, as the app does.
					for try := 0; len(a.Cards()) == 0 && try < 20; try++ {
						t.Logf("%d bytes: asking again", len(text))
						a.send(inboxtest.Connected())
						w.Sleep(5 * time.Second)
					}
					a.approve(text)
					w.wantCall(c, "yes true")
				}
				w.wantCall(d.ask(strings.Repeat("x", card.MaxSize+1), time.Minute), "too large")
			})
		})
	}
}

func TestAPhoneWhoseClockIsEightDaysOffIsNamed(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		d := w.computer(w.binary(), &skald.MemoryStore{})
		a := d.app()
		c := d.ask("Deploy?", time.Minute)
		a.clock = -8 * 24 * time.Hour
		a.wake()
		w.wantCall(c, "warnings [phone_clock]")
	})
}

func TestAFullDisk(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		d := w.computer(w.binary(), &skald.MemoryStore{})
		a := d.app()
		d.disk.full.Store(true)
		a.wake()
		w.wantCall(d.ask("Deploy?", time.Minute), "the state cannot be saved: failed to save state: no space left")
		w.wantCall(d.notify("disk full", time.Minute), succeeded+", warnings [state_unsaved]")

		t.Log("The next process repeats none of the counters that were not saved.")
		d.stop()
		next := w.computer(w.binary(), d.disk.MemoryStore)
		next.notify("room again", time.Minute)
		w.Sleep(time.Second)
		if !slices.Equal(a.read(), []string{"disk full", "room again"}) {
			t.Errorf("the phone has %q, want both notifications", a.read())
		}
	})
}
