package costrun

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/app/inbox"
)

// askCost is what one question to two sleeping phones takes.
type askCost struct {
	firstPush, secondPush time.Duration // from the call until the push leaves
	frames                int64         // that the computer sends until both pushes have left
}

// API Gateway allows one envelope in flight, so each further frame would cost a round trip through the queue.
// docs/relay/performance.md has the logged figures.
func TestFastWithTwoPhones(t *testing.T) {
	for _, tt := range []struct {
		name   string
		ask    func(*askScene) askCost
		frames int64
		most   time.Duration
	}{
		// The Auth comes before the envelope. A query of the phones' states follows its results, and delays no push.
		{"the computer connects first", (*askScene).connectAndAsk, 3, 850 * time.Millisecond},
		{"the computer is connected", (*askScene).askWhenConnected, 1, 300 * time.Millisecond},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := measureAsk(t, tunedStack, tt.ask)
			t.Logf("the stack: first push %v, second push %v", got.firstPush, got.secondPush)
			replaced := measureAsk(t, replacedProcesses, tt.ask)
			t.Logf("if Lambda has just replaced its processes: first push %v, second push %v", replaced.firstPush, replaced.secondPush)
			if got.frames > tt.frames {
				t.Errorf("the computer sent %d frames, want at most %d", got.frames, tt.frames)
			}
			if got.secondPush > tt.most {
				t.Errorf("the second push left after %v, want at most %v", got.secondPush, tt.most)
			}
		})
	}
}

// askScene is a household with two sleeping phones, whose agent has ended.
type askScene struct {
	*simulation
	home *household
}

// measureAsk returns the median of three rounds, because a round may meet a sweep or the end of a connection.
func measureAsk(t *testing.T, v variant, ask func(*askScene) askCost) (median askCost) {
	synctest.Test(t, func(t *testing.T) {
		s := &askScene{simulation: openVariant(t, 1, 0, nil, v)}
		s.home = s.newHousehold(0, nil)
		s.home.end()
		rounds := []askCost{ask(s), ask(s), ask(s)}
		slices.SortFunc(rounds, func(a, b askCost) int { return cmp.Compare(a.secondPush, b.secondPush) })
		median = rounds[1]
		time.Sleep(time.Minute)
		if worst := s.log.problems(); worst != "" {
			t.Errorf("logged: %s", worst)
		}
	})
	return median
}

func (s *askScene) connectAndAsk() askCost {
	idle()
	in, stop := s.home.asInbox()
	defer stop()
	return s.ask(in)
}

func (s *askScene) askWhenConnected() askCost {
	in, stop := s.home.asInbox()
	defer stop()
	idle()
	return s.ask(in)
}

// ask puts a question, and withdraws it when both pushes have left.
func (s *askScene) ask(in *inbox.Service) askCost {
	ctx, withdraw := context.WithTimeout(context.Background(), time.Minute)
	var asking sync.WaitGroup
	defer asking.Wait()
	defer withdraw()
	asked := time.Now()
	before := s.api.Traffic()
	asking.Go(func() { _, _ = in.Ask(ctx, question) }) // nobody answers
	for len(s.provider.pushesAfter(asked)) < phones {
		if ctx.Err() != nil {
			s.t.Fatal("a phone has got no push")
		}
		time.Sleep(100 * time.Microsecond) // the next frame may follow the second push within a few milliseconds
	}
	left := s.provider.pushesAfter(asked)
	return askCost{firstPush: left[0].Sub(asked), secondPush: left[1].Sub(asked), frames: s.api.Traffic().Since(before).FramesIn}
}
