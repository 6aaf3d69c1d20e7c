package apigwtest

import (
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-lambda-go/events"
	"github.com/coder/websocket"
)

const burstSize = 1000

// burst sends numbered frames back to back. It returns the numbers in the order in which the route
// got them, and how many error frames the peer got.
func burst(t *testing.T, cfg Config) (routed []int, errorFrames int, faults Faults) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		cfg.InMemory = true
		cfg.Connect = func(context.Context, []byte) ([]byte, error) { return []byte(`{"statusCode":200}`), nil }
		cfg.Default = func(_ context.Context, payload []byte) ([]byte, error) {
			var ev events.APIGatewayWebsocketProxyRequest
			if err := json.Unmarshal(payload, &ev); err != nil {
				return nil, err
			}
			n, err := strconv.Atoi(ev.Body)
			mu.Lock()
			defer mu.Unlock()
			routed = append(routed, n)
			return nil, err
		}
		e := Start(t, cfg)
		ws, _, err := websocket.Dial(t.Context(), e.URL()+"/"+Stage, &websocket.DialOptions{HTTPClient: e.Client()})
		if err != nil {
			t.Fatal(err)
		}
		defer ws.CloseNow()
		for n := range burstSize {
			if err := ws.Write(t.Context(), websocket.MessageText, []byte(strconv.Itoa(n))); err != nil {
				t.Fatal(err)
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		for {
			_, data, err := ws.Read(ctx)
			if ctx.Err() != nil {
				break
			}
			var f struct{ Message, ConnectionID, RequestID string }
			if err != nil || json.Unmarshal(data, &f) != nil || f.Message == "" || f.ConnectionID == "" || f.RequestID == "" {
				t.Fatalf("got %q, %v, want an API Gateway error frame", data, err)
			}
			errorFrames++
		}
		faults = e.Faults()
	})
	return routed, errorFrames, faults
}

// The emulator reorders and refuses frames as configured, and loses none without an error frame.
func TestDispatch(t *testing.T) {
	for name, c := range map[string]struct {
		cfg         Config
		sorted      bool
		least, most int // error frames
	}{
		"default":      {least: 2, most: 25},
		"five percent": {cfg: Config{Dispatch: Dispatch{Refuse: 0.05}}, least: 30, most: 75},
		"no refusals":  {cfg: Config{Dispatch: Dispatch{Refuse: -1}}},
		"ordered":      {cfg: Config{Dispatch: Dispatch{Ordered: true}}, sorted: true},
		"binary front": {cfg: Config{Binary: true}, sorted: true},
	} {
		t.Run(name, func(t *testing.T) {
			routed, errorFrames, faults := burst(t, c.cfg)
			if slices.IsSorted(routed) != c.sorted || (faults.Reordered == 0) != c.sorted {
				t.Errorf("in order: %t, with %+v, want in order: %t", slices.IsSorted(routed), faults, c.sorted)
			}
			if errorFrames < c.least || errorFrames > c.most || errorFrames != faults.Refused {
				t.Errorf("%d error frames, with %+v, want %d to %d, all counted as refused", errorFrames, faults, c.least, c.most)
			}
			if lost := burstSize - len(routed); lost > errorFrames || (lost == 0) != (errorFrames == 0) {
				t.Errorf("%d frames are lost, and there are %d error frames, want an error frame for every loss, and some loss if there are any", lost, errorFrames)
			}
		})
	}
}

func TestDispatchIsSeeded(t *testing.T) {
	arrived := func(seed uint64) []int {
		routed, _, _ := burst(t, Config{Seed: seed})
		return slices.Sorted(slices.Values(routed))
	}
	if first := arrived(1); !slices.Equal(first, arrived(1)) || slices.Equal(first, arrived(2)) {
		t.Error("the seed does not decide which frames are refused")
	}
}
