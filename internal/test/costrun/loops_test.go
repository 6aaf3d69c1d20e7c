package costrun

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"

	"blindpost/internal/app/inbox"
	"blindpost/internal/app/inbox/inboxtest"
	"blindpost/internal/test/emulator/inprocess"
	"blindpost/internal/test/util/shortform"
	sk "blindpost/shared/client/skald"
	"blindpost/shared/lambda/brake"
	"blindpost/shared/lambda/wiring"
)

// These tests let one source of a computer loop, with two sleeping phones. docs/relay/aws-cost.md has the logged figures.

// loopShare is the most that a paced loop may use of the default allowance on its first day, in percent.
const loopShare = 40

func motion(n int) inbox.Notification {
	return inbox.Notification{Source: "camera", Title: fmt.Sprint("Motion ", n), Body: "Somebody is at the gate."}
}

// bridgeLoop queues a notification each second, as the bridge does.
func (s *scene) bridgeLoop(in *inbox.Service) {
	n := 0
	s.every(time.Second, func() {
		n++
		if _, err := in.Queue(s.ctx, motion(n), inbox.Options{}); err != nil && s.ctx.Err() == nil {
			s.t.Errorf("Queue = %v, want nil", err)
		}
	})
}

// firstDayMetrics is a CloudWatch that knows only sums since the start. A simulation starts at midnight UTC, so they are
// what the brake asks for on the first day.
type firstDayMetrics struct {
	s     *simulation
	start reading
	reads int
}

func (m *firstDayMetrics) GetMetricStatistics(_ context.Context, in *cloudwatch.GetMetricStatisticsInput, _ ...func(*cloudwatch.Options)) (*cloudwatch.GetMetricStatisticsOutput, error) {
	m.reads++
	api := m.s.read().since(m.start).API
	sum := map[string]float64{"ConnectCount": api.Connects, "MessageCount": api.In + api.Out + 2*api.Connects}[*in.MetricName]
	return &cloudwatch.GetMetricStatisticsOutput{Datapoints: []types.Datapoint{{Sum: &sum}}}, nil
}

// The stack has the default throttle, and the brake with its default allowance.
func TestLoopingBridgeForADay(t *testing.T) {
	shortform.Skip(t)
	account := newAccount()
	account.stage = deployedThrottles(t, nil, false)
	synctest.Test(t, func(t *testing.T) {
		pushes := &pushLog{}
		metrics := &firstDayMetrics{}
		metrics.s = openVariant(t, 1, maxAge, newQuotas(account), variant{
			env: []string{"BLINDPOST_BRAKE=true", "BLINDPOST_API_ID=relay"}, adjust: pushes.intercept,
			stack: func(o *inprocess.Options) {
				coldStart := o.OnStart
				o.OnStart = func(p *inprocess.Process, b *wiring.Backend) {
					coldStart(p, b)
					b.BrakeClients = func(context.Context) (brake.Clients, error) {
						return brake.Clients{Metrics: metrics, Stages: metrics.s.api}, nil
					}
				}
			},
		})
		metrics.start = metrics.s.read()
		ctx, cancel := context.WithCancel(t.Context())
		s := &scene{simulation: metrics.s, ctx: ctx}
		s.loopBesideOthers(pushes)
		if s.isBraked() || metrics.reads == 0 {
			t.Errorf("the brake is engaged: %v, after %d reads of the metrics; want it to count, and to stay open", s.isBraked(), metrics.reads)
		}
		cancel()
		s.tasks.Wait()
		time.Sleep(time.Minute)
	})
}

// loopBesideOthers lets a bridge loop until just before midnight. At noon another source notifies, and a job asks.
func (s *scene) loopBesideOthers(pushes *pushLog) {
	var app inboxtest.Phone
	h := s.newHousehold(0, func() func(context.Context, sk.Event) {
		return func(_ context.Context, e sk.Event) {
			if m, ok := e.(sk.Message); ok && m.Payload.Kind != sk.KindHello {
				_, _ = app.Receive(string(m.Payload.Kind), m.Payload.Body) // the alert would be missing
			}
		}
	})
	in := s.inboxOf(h)
	before := s.read()
	s.bridgeLoop(in)
	sleepUntilMidnight(-12 * time.Hour)

	// ringsAtOnce sends just after the loop's ring of this minute.
	ringsAtOnce := func(what string, send func()) {
		token := fmt.Sprintf("token-of-%p-0", h)
		pushes.take(token)
		for rings, waited := 0, 0; rings == 0 && waited < 120; waited++ {
			time.Sleep(time.Second)
			rings, _ = pushes.take(token)
		}
		send()
		time.Sleep(5 * time.Second)
		if rings, _ := pushes.take(token); rings != 1 {
			s.t.Errorf("%s rings %d times within 5 s, want once", what, rings)
		}
	}
	ringsAtOnce("another source", func() {
		_, err := in.Queue(s.ctx, inbox.Notification{Source: "ups", Body: "On battery"}, inbox.Options{})
		s.must(err)
	})
	asking, withdraw := context.WithCancel(s.ctx)
	ringsAtOnce("a question", func() {
		s.tasks.Go(func() { _, _ = in.Ask(asking, question) }) // it is withdrawn
	})
	withdraw()
	sleepUntilMidnight(-2 * time.Minute)
	s.wantShare(brakeCount(s.read().since(before), 0), loopShare)

	opened, closeApp := context.WithTimeout(s.ctx, time.Minute)
	defer closeApp()
	s.must(h.phones[0].Run(opened))
	if !slices.ContainsFunc(app.Notes(), func(n inboxtest.Note) bool { return n.Source == "ups" }) {
		s.t.Errorf("the phone has %d notifications, want the other source's among them", len(app.Notes()))
	}
}

// A paced source still sends some new texts at once, which costs the most if every text is new.
func TestLoopingNotify(t *testing.T) {
	var states []waitingState
	for name, text := range map[string]func(n int) string{
		"one text":       func(int) string { return "Somebody is at the gate." },
		"two texts":      func(n int) string { return []string{"Up", "Down"}[n%2] },
		"a progress bar": func(n int) string { return strings.Repeat("#", n%40) },
		"changing ids":   func(n int) string { return fmt.Sprintf("Job %x", sha256.Sum224(fmt.Append(nil, n))) },
	} {
		states = append(states, waitingState{name, loopShare, variant{}, func(s *scene) {
			in := s.inboxOf(s.newHousehold(0, nil))
			n := 0
			s.every(2*time.Second, func() {
				n++
				next := motion(n)
				next.Body = text(n)
				if _, err := in.NotifyOrPace(s.ctx, next, inbox.Options{}); err != nil && s.ctx.Err() == nil {
					s.t.Errorf("NotifyOrPace = %v, want nil", err)
				}
			})
		}})
	}
	priceStates(t, states)
}

// These loops keep their rate, so ten minutes stand for the day.
func TestLoopingWithoutPace(t *testing.T) {
	shortform.Skip(t)
	const measured = 10 * time.Minute
	for _, c := range []struct {
		name    string
		percent float64
		enter   func(*scene, *household)
	}{
		{"notify each second with a secret", 330, func(s *scene, h *household) {
			h.end()
			in := inbox.Of(s.runInbox(h.config))
			s.every(time.Second, func() { _, _ = in.NotifyOrPace(s.ctx, motion(1), inbox.Options{}) }) // the loop ignores errors
		}},
		{"a bridge to apps without batches", 260, func(s *scene, h *household) {
			in := s.inboxOf(h)
			in.Remember(map[inbox.Key][]string{h.phones[0].Identity().PublicKey(): nil, h.phones[1].Identity().PublicKey(): nil}, nil)
			s.bridgeLoop(in)
		}},
		{"expect each second", 280, func(s *scene, h *household) {
			in := s.inboxOf(h)
			s.every(time.Second, func() {
				c := checkIn
				c.At = time.Now()
				_, _ = in.CheckIn(s.ctx, c, inbox.Options{}) // the loop ignores errors
			})
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			play(t, variant{}, func(s *scene) {
				c.enter(s, s.newHousehold(0, nil))
				time.Sleep(2 * time.Minute)
				before := s.read()
				time.Sleep(measured)
				s.wantShare(brakeCount(s.read().since(before), 0)*float64(24*time.Hour/measured), c.percent)
			})
		})
	}
}

// wantShare checks what the brake counts in a day against a percentage of the default allowance.
func (s *scene) wantShare(usd, most float64) {
	s.t.Helper()
	got := s.percentOfAllowance(usd)
	s.t.Logf("it uses %.1f %% of the allowance", got)
	if got > most {
		s.t.Errorf("a day uses %.1f %% of the allowance, want at most %v %%", got, most)
	}
}
