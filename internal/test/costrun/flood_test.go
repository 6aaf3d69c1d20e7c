package costrun

import (
	"context"
	"encoding/base64"
	"fmt"
	"math"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"

	"blindpost/internal/app/webapp/browser"
	"blindpost/internal/aws/awsstack"
	"blindpost/internal/aws/cost"
	"blindpost/internal/aws/flood"
	"blindpost/internal/aws/functions"
	"blindpost/internal/test/emulator/apigwtest"
	"blindpost/internal/test/util/memnet"
	sk "blindpost/shared/client/skald"
	"blindpost/shared/settings"
)

const daysAMonth = 365.0 / 12

// monthly is the bill for these counts.
func monthly(t *testing.T, c cost.Counts, bill func(cost.Counts, cost.Prices, int) (cost.Bill, error)) float64 {
	t.Helper()
	prices, err := cost.ListPrices()
	if err != nil {
		t.Fatal(err)
	}
	b, err := bill(c, prices, 1)
	if err != nil {
		t.Fatal(err)
	}
	return b.Total
}

// priceOf returns the price of u, without the fixed costs.
func priceOf(t *testing.T, u cost.Use) float64 {
	t.Helper()
	return (monthly(t, cost.Counts{Household: u}, cost.NewBill) - monthly(t, cost.Counts{}, cost.NewBill)) / daysAMonth
}

// accessLogBill is what the setting access-log adds to [cost.NewBill].
func accessLogBill(c cost.Counts, p cost.Prices, households int) (cost.Bill, error) {
	b, err := cost.NewBill(c, p, households)
	return cost.Bill{Total: cost.Sum(b.AccessLog)}, err
}

// The prices of package flood have to cover what each kind of unknown client makes the functions do, also with the access log.
func TestPricesOfAFlood(t *testing.T) {
	const clients = 40
	sends := func(size int) func(*simulation, context.Context, int) {
		return func(s *simulation, ctx context.Context, n int) { s.unknownClient(ctx, n, size) }
	}
	for name, client := range map[string]func(*simulation, context.Context, int){
		"silent":        sends(0),
		"small frame":   sends(10),
		"largest frame": sends(functions.MaxFrame),
		"not admitted":  (*simulation).refusedAgent,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := openVariant(t, 1, maxAge, nil, variant{env: []string{"BLINDPOST_ADMISSION=ask"}})
				const window = 3 * time.Minute
				time.Sleep(window + scheduleOffset)
				start := s.read()
				time.Sleep(window)
				before := s.read()
				var wg sync.WaitGroup
				for n := range clients {
					wg.Go(func() { client(s, t.Context(), n) })
					time.Sleep(time.Second / 20)
				}
				time.Sleep(window - clients*time.Second/20)
				wg.Wait()
				after := s.read()
				use := after.since(before).Minus(before.since(start))
				if use.API.Connects != clients {
					t.Fatalf("%v clients have connected, want %d", use.API.Connects, clients)
				}
				got := priceOf(t, use) + monthly(t, cost.Counts{Household: use}, accessLogBill)/daysAMonth
				priced := flood.Traffic{Connects: clients, Messages: float64(after.traffic.FramesIn)}.USD()
				t.Logf("a client costs %.1f micro-dollars, and is priced at %.1f", got/clients*1e6, priced/clients*1e6)
				if got > priced {
					t.Error("a client costs more than package flood assumes")
				}
			})
		})
	}
}

// dialFrom dials from the address of client number n, so that no limit for an address holds it back.
func (s *simulation) dialFrom(n int) func(ctx context.Context, network, address string) (net.Conn, error) {
	transport := s.api.Client().Transport.(*http.Transport)
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := transport.DialContext(memnet.From(ctx, net.IPv4(198, 18, byte(n>>8), byte(n))), network, address)
		if err != nil {
			return nil, err
		}
		return s.variant.internet(conn), nil
	}
}

// unknownClient connects, sends one frame of a size unless that is 0, and waits until the relay closes the connection.
func (s *simulation) unknownClient(ctx context.Context, n, size int) {
	transport := s.api.Client().Transport.(*http.Transport).Clone()
	transport.DialContext = s.dialFrom(n)
	conn, _, err := websocket.Dial(ctx, s.api.URL()+"/"+apigwtest.Stage, &websocket.DialOptions{HTTPClient: &http.Client{Transport: transport}})
	if err != nil {
		s.t.Errorf("failed to connect: %v", err)
		return
	}
	defer func() { _ = conn.CloseNow() }()
	if _, _, err = conn.Read(ctx); err == nil && size > 0 {
		err = writeFragments(ctx, conn, base64.StdEncoding.EncodeToString(make([]byte, size)))
	}
	if err != nil {
		s.t.Errorf("failed to answer the challenge: %v", err)
	}
	for err == nil {
		_, _, err = conn.Read(ctx)
	}
}

// writeFragments keeps below API Gateway's limit for one WebSocket frame.
func writeFragments(ctx context.Context, conn *websocket.Conn, text string) error {
	w, err := conn.Writer(ctx, websocket.MessageText)
	for ; err == nil && text != ""; text = text[min(len(text), 16<<10):] {
		_, err = w.Write([]byte(text[:min(len(text), 16<<10)]))
	}
	if err != nil {
		return err
	}
	return w.Close()
}

// refusedAgent authenticates once with a new identity.
func (s *simulation) refusedAgent(ctx context.Context, n int) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var once sync.Once
	dial := func(ctx context.Context, network, address string) (conn net.Conn, err error) {
		err = net.ErrClosed
		once.Do(func() { conn, err = s.dialFrom(n)(ctx, network, address) })
		return conn, err
	}
	tlsConfig := s.api.Client().Transport.(*http.Transport).TLSClientConfig.Clone()
	agent, err := sk.NewAgent(sk.AgentConfig{
		Store: &sk.MemoryStore{}, Dial: sk.DialOptions{TLSConfig: tlsConfig, DialContext: dial},
		URL:    s.api.URL() + "/" + apigwtest.Stage,
		Policy: sk.TrustRelay,
	})
	if err != nil {
		s.t.Error(err)
		return
	}
	time.AfterFunc(time.Minute, cancel)
	_ = agent.Run(ctx) // the refusal is the purpose
}

// largestOfTheApp is the size of the app's largest script, for a client that accepts no compression.
func largestOfTheApp(t *testing.T) int {
	t.Helper()
	app := browser.App(browser.AppOptions{Relay: "wss://relay.example.org"})
	get := func(name string) string {
		w := httptest.NewRecorder()
		app.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, browser.AppPath+name, nil))
		if w.Code != http.StatusOK {
			t.Fatalf("%q has the status %d", name, w.Code)
		}
		return w.Body.String()
	}
	release := regexp.MustCompile(`release-[^/]+/`).FindString(get(""))
	return max(len(get("sw.js")), len(get(release+"app/boot.js")), len(get(release+"app/common.js")))
}

func TestPriceOfARequestToTheApp(t *testing.T) {
	largest := largestOfTheApp(t)
	const handshakeBytes = 6 << 10
	// A request to an HTTP API has the price of a message.
	got := priceOf(t, cost.Use{
		API:       cost.API{In: 1, BytesOut: float64(largest + handshakeBytes)},
		Functions: map[string]cost.Function{"connect": {Calls: 1, Milliseconds: float64(workTime.Milliseconds())}},
	})
	t.Logf("a request for the largest file, of %d bytes, costs %.1f micro-dollars", largest, got*1e6)
	if got > flood.PerAppRequest {
		t.Error("flood.PerAppRequest is too low")
	}
}

// The spending brake blocks traffic above a daily allowance. The default allowance must leave ample room for a household
// (a computer and two phones), and keep a month of flooding below 30 USD.
func TestBrakeSuitsAHousehold(t *testing.T) {
	counts, err := cost.Embedded()
	if err != nil {
		t.Fatal(err)
	}
	v, err := awsstack.Parse(map[string]string{"brake": "true"})
	if err != nil {
		t.Fatal(err)
	}
	allowance := float64(settings.BrakeAllowance.Of(v)) / 100
	throttle := flood.Throttle{Rate: settings.ThrottleRate.Of(v), Burst: settings.ThrottleBurst.Of(v)}
	// The busiest day combines both days of the bill, with an empty cache at every start of the app.
	busiest := brakeCount(counts.Household.Plus(*counts.Prompts), 8*(cost.PromptsADay+phones*sessions))
	if busiest > allowance/3 {
		t.Errorf("the busiest day counts as %.2f USD of %.2f, want at most a third", busiest, allowance)
	}
	usual := brakeCount(counts.Household, 0)
	households, computers := int(allowance/usual), int(allowance/brakeCount(*counts.CheckIns, 0))
	if households != 9 || computers < 90 || computers > 100 {
		t.Errorf("the allowance carries %d households or %d computers that check in, and docs/relay/aws-cost.md says about 9 or 95", households, computers)
	}
	guide, err := os.ReadFile("../../../docs/relay/aws-changes.md")
	if err != nil {
		t.Fatal(err)
	}
	advice := fmt.Sprintf("about %.0f cents a day for each, so its default allowance of %.0f cents is enough for %d households", 100*usual, 100*allowance, households)
	if !strings.Contains(string(guide), advice) {
		t.Errorf("docs/relay/aws-changes.md must say: %s", advice)
	}
	total := monthly(t, counts, cost.NewBill) + cost.Bill{}.WithBrake(counts).Total
	if total >= 1 {
		t.Errorf("a household with the brake costs %.3f USD a month, want less than 1", total)
	}
	flooded := throttle.MonthlyBraked(allowance) + monthly(t, cost.Counts{Idle: counts.Idle}, cost.NewBill)
	if flooded >= 30 {
		t.Errorf("a flood costs %.1f USD a month, want less than 30", flooded)
	}
	t.Logf("a day counts as %.3f USD, the busiest as %.3f; a month costs %.3f, and %.1f with a flood", usual, busiest, total, flooded)
}

// The setting frame-function passes each frame through one more Lambda call. The cost that we quote for it must match a
// simulated day.
func TestCostOfTheFrameFunction(t *testing.T) {
	counts, err := cost.Embedded()
	if err != nil {
		t.Fatal(err)
	}
	direct := counts.Idle.Plus(counts.Household)
	through := dayOf(t, 1, maxAge, variant{frameFunction: true})
	if calls := through.Functions["disconnect"].Calls; calls < direct.API.In {
		t.Errorf("%v calls for %v frames, want a call for each frame", calls, direct.API.In)
	}
	added := daysAMonth * (priceOf(t, through) - priceOf(t, direct))
	t.Logf("it adds %.3f USD a month", added)
	if figure := fmt.Sprintf("%.2f USD", math.Ceil(added*100)/100); !strings.Contains(awsstack.FrameFunctionCost, figure) {
		t.Errorf("it adds %s a month, and we say: %s", figure, awsstack.FrameFunctionCost)
	}
}
