package wiring_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	api "github.com/aws/aws-sdk-go-v2/service/apigatewaymanagementapi"
	"github.com/aws/aws-sdk-go-v2/service/apigatewaymanagementapi/types"

	"blindpost/internal/test/emulator/inprocess"
	"blindpost/shared/client/skald"
)

// throttling lets some posts of a backlog pass. It then refuses the others, delays them, and refuses them again.
type throttling struct {
	passing                  int
	slowFrom, slowUntil, end time.Duration

	// armed is set once the agent has its results, whose posts are large too.
	armed atomic.Bool

	mu     sync.Mutex
	posted int
	began  time.Time
}

// elapsed counts a post, and returns the time since the first refusal. ok is false before that.
func (th *throttling) elapsed() (_ time.Duration, ok bool) {
	th.mu.Lock()
	defer th.mu.Unlock()
	th.posted++
	if th.posted > th.passing && th.began.IsZero() {
		th.began = time.Now()
	}
	return time.Since(th.began), !th.began.IsZero()
}

func (th *throttling) onCall(_ context.Context, c inprocess.Call, do func() error) error {
	post, ok := c.Input.(*api.PostToConnectionInput)
	if !ok || !th.armed.Load() || len(post.Data) < backlogFiller {
		return do()
	}
	elapsed, ok := th.elapsed()
	if !ok || elapsed >= th.end {
		return do()
	}
	if elapsed < th.slowFrom || elapsed >= th.slowUntil {
		return &types.LimitExceededException{}
	}
	time.Sleep(1400 * time.Millisecond)
	return do()
}

// The first drain fails, and the second pauses earlier than the first had come. So the phone's acknowledgement
// is ahead of the saved position, and the drain that it resumes fails too.
func TestBacklogGoesOnAfterRefusedPosts(t *testing.T) {
	th := &throttling{passing: 48, slowFrom: 4 * time.Second, slowUntil: 10 * time.Second, end: 16 * time.Second}
	synctest.Test(t, func(t *testing.T) {
		h := openInBubble(t, inprocess.Options{OnCall: th.onCall})
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		var got, want []skald.Kind
		agent, phone := pairPhone(ctx, t, h, skald.Config{OnEvent: func(_ context.Context, e skald.Event) {
			if m, ok := e.(skald.Message); ok {
				got = append(got, m.Payload.Kind)
			}
		}})
		for i := range 101 {
			want = append(want, skald.Kind(fmt.Sprint("note", i)))
		}
		for _, kind := range want[:100] {
			sendWithFiller(ctx, t, agent, phone, kind)
		}
		time.Sleep(time.Minute)

		th.armed.Store(true)
		appOpen, closeApp := context.WithTimeout(ctx, th.end+3*time.Minute)
		defer closeApp()
		closed := make(chan error, 1)
		go func() { closed <- phone.Run(appOpen) }()
		time.Sleep(th.end + time.Minute)
		sendWithFiller(ctx, t, agent, phone, want[100])
		must(t, <-closed)
		if !slices.Equal(got, want) {
			t.Errorf("three minutes after the last refusal the phone has %d messages, want all %d in order", len(got), len(want))
		}
	})
}
