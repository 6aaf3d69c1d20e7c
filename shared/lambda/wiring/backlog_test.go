package wiring_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	api "github.com/aws/aws-sdk-go-v2/service/apigatewaymanagementapi"
	"github.com/aws/aws-sdk-go-v2/service/apigatewaymanagementapi/types"

	"blindpost/internal/test/emulator/inprocess"
	"blindpost/shared/client/skald"
	"blindpost/shared/table"
	"blindpost/shared/table/mem"
)

const (
	backlogLength = 40
	// backlogFiller makes the posts of the backlog larger than all others.
	backlogFiller = 600
)

// backlogPosts delays the posts of a backlog, so that later ones overtake earlier ones, and may refuse some.
type backlogPosts struct {
	refuse func(nth int) error

	mu                         sync.Mutex
	begun, underWay            int
	refused                    bool
	widest, widestAfterRefusal int
}

func (p *backlogPosts) onCall(_ context.Context, c inprocess.Call, do func() error) error {
	post, ok := c.Input.(*api.PostToConnectionInput)
	if !ok || len(post.Data) < backlogFiller {
		return do()
	}
	nth := p.begin()
	time.Sleep(time.Duration(20-nth%7) * time.Millisecond)
	if err := p.end(nth); err != nil {
		return err
	}
	return do()
}

func (p *backlogPosts) begin() (nth int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.begun++
	p.underWay++
	p.widest = max(p.widest, p.underWay)
	if p.refused {
		p.widestAfterRefusal = max(p.widestAfterRefusal, p.underWay)
	}
	return p.begun
}

func (p *backlogPosts) end(nth int) (err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.underWay--
	if p.refuse != nil {
		err = p.refuse(nth)
	}
	p.refused = p.refused || err != nil
	return err
}

func TestBacklogIsPostedInParallel(t *testing.T) {
	failsOnce := func(nth int) error {
		if nth == 12 {
			return errors.New("internal server error")
		}
		return nil
	}
	readsSlowly := func(nth int) error {
		if nth > 10 && nth%3 == 0 {
			return &types.LimitExceededException{}
		}
		return nil
	}
	for _, tt := range []struct {
		name            string
		refuse          func(int) error
		plain, oversize bool
		widest          int
	}{
		{name: "out of order", widest: 8},
		{name: "until a post fails", refuse: failsOnce, widest: 8},
		{name: "until the reader is slow", refuse: readsSlowly, widest: 8},
		{name: "around an oversize frame", oversize: true, widest: 8},
		{name: "but not without acknowledged delivery", plain: true, widest: 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				posts := &backlogPosts{refuse: tt.refuse}
				h := openInBubble(t, inprocess.Options{OnCall: posts.onCall})
				var got []skald.Kind
				phone, want := storeBacklog(t, h, skald.Config{DisableAcks: tt.plain, OnEvent: func(_ context.Context, e skald.Event) {
					if m, ok := e.(skald.Message); ok {
						got = append(got, m.Payload.Kind)
					}
				}})
				if tt.oversize {
					enlargeMessage(t, h, 19)
					want = slices.Delete(want, 19, 20)
				}

				// A gap would take the phone ten seconds to repair.
				ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second)
				defer cancel()
				must(t, phone.Run(ctx))
				synctest.Wait()
				if !slices.Equal(got, want) {
					t.Errorf("the phone received %v, want %v", got, want)
				}
				if posts.widest != tt.widest || posts.widestAfterRefusal > 1 {
					t.Errorf("%d posts ran at once, and %d after a refusal, want %d and at most 1", posts.widest, posts.widestAfterRefusal, tt.widest)
				}
			})
		})
	}
}

// pairPhone returns an agent that runs until ctx ends, and its sleeping phone.
func pairPhone(ctx context.Context, t *testing.T, h *stack, config skald.Config) (*skald.Agent, *skald.Client) {
	config.Store = &skald.MemoryStore{}
	config.Dial.HTTPClient = h.Client()
	phone, err := skald.NewClient(skald.ClientConfig{Config: config, DeviceToken: "token"})
	must(t, err)
	agent, err := skald.NewAgent(skald.AgentConfig{
		URL: h.URL(), Policy: skald.TrustRelay, Store: &skald.MemoryStore{}, Dial: config.Dial,
	})
	must(t, err)
	go agent.Run(ctx)
	must(t, agent.WaitConnected(ctx))
	code, err := agent.StartPairing(ctx, time.Minute)
	must(t, err)
	must(t, phone.Pair(ctx, code.QR))
	time.Sleep(time.Second)
	return agent, phone
}

// storeBacklog pairs a phone, and returns it with the kinds of the messages that wait for it.
func storeBacklog(t *testing.T, h *stack, config skald.Config) (_ *skald.Client, kinds []skald.Kind) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	agent, phone := pairPhone(ctx, t, h, config)
	for i := range backlogLength {
		kind := skald.Kind(fmt.Sprint("note", i))
		sendWithFiller(ctx, t, agent, phone, kind)
		kinds = append(kinds, kind)
	}
	time.Sleep(time.Second)
	return phone, kinds
}

func sendWithFiller(ctx context.Context, t *testing.T, agent *skald.Agent, phone *skald.Client, kind skald.Kind) {
	filler := make([]byte, backlogFiller)
	rand.Read(filler)
	payload, err := agent.NewPayload(kind, map[string][]byte{"filler": filler})
	must(t, err)
	must(t, agent.Send(ctx, phone.Identity().PublicKey(), payload, false))
}

// enlargeMessage makes a stored message too large for API Gateway, as one is that came through the binary front.
func enlargeMessage(t *testing.T, h *stack, index int) {
	var keys []table.Key
	must(t, h.Table.(*mem.Table).Scan(t.Context(), func(item table.Item) error {
		if inprocess.KindOf(item.Key) == "message" {
			keys = append(keys, item.Key)
		}
		return nil
	}))
	slices.SortFunc(keys, func(a, b table.Key) int { return strings.Compare(a.Sort, b.Sort) })
	_, err := h.Table.Write(t.Context(), table.Op{Action: table.Update, Key: keys[index], Set: table.Attrs{"f": table.Bytes(make([]byte, 100<<10))}})
	must(t, err)
}
