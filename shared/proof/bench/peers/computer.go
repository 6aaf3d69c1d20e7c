//go:build unix

package main

import (
	"bytes"
	"context"
	"crypto/ecdh"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sync/errgroup"

	"blindpost/internal/card"
	"blindpost/internal/inbox/inboxtest"
	"blindpost/internal/transcript"
	"blindpost/shared/base/backoff"
	"blindpost/shared/client/skald"
	"blindpost/shared/proof/bench"
)

// patience ends a measurement that hangs.
const patience = 10 * time.Minute

// computer has the commands of one binary, a relay of the same binary, and paired phones.
type computer struct {
	binary, home string
	relay        *server
	pushes       *pushService
	phones       []*phone
}

// atComputer measures something at a new computer whose phones are connected.
func atComputer(binary string, phones int, measure func(context.Context, *computer) (bench.Report, error)) measurement {
	return func(ctx context.Context, p place) (_ bench.Report, err error) {
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		c := &computer{binary: binary}
		if c.home, err = os.MkdirTemp("", "peers-"); err != nil { // a socket needs a short path
			return nil, err
		}
		defer os.RemoveAll(c.home)
		if c.pushes, err = p.newPushService(); err != nil {
			return nil, err
		}
		defer c.pushes.Close()
		if c.relay, err = p.start(ctx, c.pushes.receives(relay(binary)), false); err != nil {
			return nil, err
		}
		defer func() {
			err = errors.Join(err, c.command(context.WithoutCancel(ctx), "daemon", "stop").Run(), c.relay.Stop())
		}()
		for range phones {
			if err := c.pair(ctx); err != nil {
				return nil, fmt.Errorf("failed to pair: %w", err)
			}
		}
		return measure(ctx, c)
	}
}

func (c *computer) command(ctx context.Context, args ...string) *exec.Cmd {
	return inHome(ctx, c.home, append([]string{c.binary}, args...)...)
}

// daemon returns the process id of the background process.
func (c *computer) daemon(ctx context.Context) (int, error) {
	said, err := c.command(ctx, "daemon", "status").Output()
	if err != nil {
		return 0, fmt.Errorf("no background process runs: %w", err)
	}
	return strconv.Atoi(string(regexp.MustCompile(`\d+`).Find(said)))
}

func (c *computer) pair(ctx context.Context) error {
	url, said := "wss://"+c.relay.target.Addr, &transcript.Log{}
	cmd := c.command(ctx, "pair", "--relay", url+"/v1/ws", "--insecure", "--yes", "--name", fmt.Sprint("phone", len(c.phones)))
	cmd.Stdout, cmd.Stderr = said, said
	if err := cmd.Start(); err != nil {
		return err
	}
	link, _, err := said.Await("#pair=", 0, ctx.Done(), time.Minute)
	if err != nil {
		return err
	}
	code, _, errLink := skald.ParsePairingLink(strings.TrimSpace(link))
	key, errKey := ecdh.P256().GenerateKey(rand.Reader)
	p := &phone{answered: map[string]bool{}}
	p.client, err = skald.NewClient(skald.ClientConfig{URL: url, Platform: skald.PlatformAndroid, Config: skald.Config{
		Store: &skald.MemoryStore{}, Dial: skald.DialOptions{TLSConfig: c.relay.target.TLS}, OnEvent: p.handle,
	}})
	if err := errors.Join(err, errLink, errKey); err != nil {
		return err
	}
	encode := base64.RawURLEncoding.EncodeToString
	p.client.SetDeviceToken(fmt.Sprintf(`{"endpoint":"%s/push/%d","keys":{"p256dh":%q,"auth":%q}}`,
		c.pushes.URL, len(c.phones), encode(key.PublicKey().Bytes()), encode(make([]byte, 16))))
	if err := p.client.Pair(ctx, code); err != nil {
		return err
	}
	if err := cmd.Wait(); err != nil {
		return fmt.Errorf("%w: %s", err, said)
	}
	awake, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { _ = p.client.Run(awake) }) // a phone that fails gets no list
	p.sleep, c.phones = func() { cancel(); running.Wait() }, append(c.phones, p)
	return p.awaitList(ctx)
}

// phone takes cards as the web app does, and Skald's lists from a release that has no cards.
type phone struct {
	client   *skald.Client
	sleep    func()
	cards    inboxtest.Phone
	answered map[string]bool

	mu     sync.Mutex
	listed bool // it has heard from the computer
	list   skald.InboxUpdate
}

func (p *phone) handle(ctx context.Context, e skald.Event) {
	var replies []inboxtest.Payload
	switch e := e.(type) {
	case skald.Connected, skald.PresenceChange:
		replies = append(replies, inboxtest.Connected())
	case skald.Message:
		replies, _ = p.cards.Receive(string(e.Payload.Kind), e.Payload.Body) // a card that is missing fails the measurement
		var list skald.InboxUpdate
		isList := e.Payload.Kind == skald.KindInboxUpdate && e.Payload.Decode(&list) == nil
		if isList || e.Payload.Kind == "inbox_state" {
			p.mu.Lock()
			p.listed, p.list = true, list
			p.mu.Unlock()
		}
	}
	for _, r := range replies {
		_ = p.send(ctx, r) // the next connection repeats it
	}
}

func (p *phone) send(ctx context.Context, r inboxtest.Payload) error {
	payload, err := p.client.NewPayload(skald.Kind(r.Kind), r.Body)
	if err != nil {
		return err
	}
	return p.client.Send(ctx, payload, r.Live)
}

// awaitList returns when the computer knows what the phone can show.
func (p *phone) awaitList(ctx context.Context) error {
	for {
		p.mu.Lock()
		known := p.listed
		p.mu.Unlock()
		if known {
			return nil
		}
		if err := backoff.Sleep(ctx, 20*time.Millisecond); err != nil {
			return fmt.Errorf("a phone gets no list: %w", err)
		}
	}
}

// approveAll approves each request once, until ctx ends.
func (p *phone) approveAll(ctx context.Context) error {
	for backoff.Sleep(ctx, 20*time.Millisecond) == nil {
		answers := map[string]inboxtest.Payload{}
		p.mu.Lock()
		for _, a := range p.list.Approvals {
			response := skald.ApprovalResponse{RequestID: a.RequestID, Decision: skald.DecisionApproved}
			answers[a.RequestID] = inboxtest.Payload{Kind: string(skald.KindApprovalResponse), Body: response}
		}
		p.mu.Unlock()
		for _, r := range p.cards.Cards() {
			answers[r.ID] = r.Answer(card.Response{Yes: true})
		}
		for id, answer := range answers {
			if p.answered[id] {
				continue
			}
			p.answered[id] = true
			if err := p.send(ctx, answer); err != nil && ctx.Err() == nil {
				return err
			}
		}
	}
	return nil
}

// timeToPush measures the median time from starting `ask` to the push service's request, while other requests are open.
func timeToPush(binary string, open int) measurement {
	return atComputer(binary, 1, func(ctx context.Context, c *computer) (bench.Report, error) {
		c.phones[0].sleep()
		var times []float64
		for i := range open + 15 {
			ask, began := c.command(ctx, "ask", "--detail", strings.Repeat("a changed line\n", 200), fmt.Sprintf("Edit file %d?", i)), time.Now()
			if err := ask.Start(); err != nil {
				return nil, err
			}
			end := sync.OnceFunc(func() {
				_ = ask.Process.Signal(os.Interrupt)
				_ = ask.Wait() // it was interrupted
			})
			defer end()
			select {
			case at := <-c.pushes.arrivals:
				if i >= open {
					times = append(times, milliseconds(at.Sub(began)))
					end()
				}
			case <-ctx.Done():
				return nil, fmt.Errorf("no push came for request %d: %w", i, ctx.Err())
			}
			if err := backoff.Sleep(ctx, 50*time.Millisecond); err != nil || len(c.pushes.arrivals) > 0 {
				return nil, errors.Join(errors.New("a push came that no request has caused"), err)
			}
		}
		return bench.Report{askToPush: median(times)}, nil
	})
}

// manyAsks starts all asks at once. When all are open, one phone approves them. The time is that until
// the last has ended, and the memory is the peak of the background process.
func manyAsks(binary string, asks, phones int) measurement {
	return atComputer(binary, phones, func(ctx context.Context, c *computer) (bench.Report, error) {
		began := time.Now()
		g, asking := errgroup.WithContext(ctx)
		for i := range asks {
			g.Go(func() error {
				if said, err := c.command(asking, "ask", fmt.Sprintf("Deploy %d?", i)).CombinedOutput(); err != nil {
					return fmt.Errorf("ask %d: %w: %s", i, err, said)
				}
				return nil
			})
		}
		var user errgroup.Group
		user.Go(func() error {
			for said := []byte{}; !bytes.Contains(said, fmt.Appendf(nil, " %d open calls", asks)); {
				if err := backoff.Sleep(asking, 250*time.Millisecond); err != nil {
					return err
				}
				said, _ = c.command(asking, "daemon", "status").Output() // the next try may succeed
			}
			return c.phones[0].approveAll(asking)
		})
		errAsks := g.Wait()
		took := time.Since(began)
		pid, err := c.daemon(ctx)
		if err := errors.Join(errAsks, user.Wait(), err); err != nil {
			return nil, err
		}
		process, err := procfs.NewProc(pid)
		if err != nil {
			return nil, err
		}
		status, err := process.NewStatus()
		return bench.Report{asksTime: took.Seconds(), asksMemory: float64(status.VmHWM) / 1e6}, err
	})
}
