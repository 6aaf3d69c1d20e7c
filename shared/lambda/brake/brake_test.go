package brake_test

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/apigatewayv2"
	gatewaytypes "github.com/aws/aws-sdk-go-v2/service/apigatewayv2/types"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	watchtypes "github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"
	"github.com/aws/aws-sdk-go-v2/service/sns"

	"blindpost/internal/aws/flood"
	"blindpost/internal/aws/stackspec"
	"blindpost/shared/lambda/brake"
	"blindpost/shared/settings"
	"blindpost/shared/table"
	"blindpost/shared/table/mem"
)

// The spending brake must throttle all APIs to zero when a day's requests cost more than the allowance (in USD), and
// reopen them at midnight UTC.

const (
	topic     = "arn:aws:sns:eu-west-1:123456789012:Home-Relay-BrakeTopic-a1B2c3D4e5F6"
	allowance = 0.65
	day       = 24 * time.Hour
)

var (
	personal   = flood.Throttle{Rate: 20, Burst: 200}
	usual      = map[string]throttle{"relay/prod": {20, 200}, "app/$default": {flood.AppRate, flood.AppBurst}}
	usualCalls = throttle{2500, 1250}
	midnight   = time.Date(2030, 1, 2, 0, 0, 0, 0, time.UTC)
	errDown    = errors.New("the service is down")
)

type throttle struct{ rate, burst float64 }

func throttleOf(s gatewaytypes.RouteSettings) throttle {
	return throttle{*s.ThrottlingRateLimit, float64(*s.ThrottlingBurstLimit)}
}

func (t throttle) settings() gatewaytypes.RouteSettings {
	return gatewaytypes.RouteSettings{ThrottlingRateLimit: &t.rate, ThrottlingBurstLimit: aws.Int32(int32(t.burst))}
}

// account mocks API Gateway, CloudWatch and SNS by the minute. Its metrics and its throttles are as late as the model assumes.
type account struct {
	t     *testing.T
	now   time.Time
	table table.Table
	brake *brake.Brake

	set     map[string]throttle // of each stage's clients
	inForce map[string]throttle
	calls   throttle // the default of the relay's stage
	// zeroIsNone makes API Gateway apply the default in place of a route's throttle of 0.
	zeroIsNone bool
	posts      float64 // the relay's own, in each minute

	minutes map[time.Time]flood.Traffic
	refused float64 // requests a minute that the app's throttle refuses, and its metric counts
	usd     float64
	reads   int
	gets    int // of a stage
	updates int
	mails   []string
	// warnings are the mails before the brake engages.
	warnings []string
	// told has the beginning and the end from each time that the phones were told.
	told [][2]time.Time

	down      map[string]bool // by call
	getErr    error
	onGetOnce func()
}

func newAccount(t *testing.T) *account {
	a := &account{
		t: t, now: midnight, set: map[string]throttle{}, inForce: map[string]throttle{},
		minutes: map[time.Time]flood.Traffic{}, down: map[string]bool{},
	}
	a.table = mem.New(func() time.Time { return a.now })
	a.resetStages()
	a.applyThrottles()
	a.brake = a.newProcess(true, allowance)
	return a
}

func (a *account) newProcess(on bool, allowance float64) *brake.Brake {
	v := settings.For(settings.Functions, settings.Line)
	for name, value := range map[string]string{
		"api-id": "relay", "app-api-id": "app", "brake-topic-arn": topic, "throttle-rate": "20", "throttle-burst": "200",
	} {
		if err := v.Set("", settings.Line, name, value); err != nil {
			a.t.Fatal(err)
		}
	}
	return &brake.Brake{
		On: on, Allowance: allowance, Throttle: personal, Table: a.table,
		Service: brake.NewService(v, brake.Clients{Metrics: a, Stages: a, Topics: a}),
		Log:     slog.New(slog.DiscardHandler), Now: func() time.Time { return a.now },
		Tell: a.tell,
	}
}

// resetStages does what CloudFormation does when it updates them.
func (a *account) resetStages() {
	maps.Copy(a.set, usual)
	a.calls = usualCalls
}

func (a *account) applyThrottles() {
	maps.Copy(a.inForce, a.set)
	if a.zeroIsNone && a.set["relay/prod"].rate == 0 {
		a.inForce["relay/prod"] = throttle{rate: a.calls.rate / 2} // connects and frames share the bucket
	}
}

// minute lets this share of the throttles pass for a minute, and then runs the sweeper.
func (a *account) minute(share float64) error { return a.minuteOf(share, share) }

// minuteOf is minute with a share for the relay's throttle, and one for the app's.
func (a *account) minuteOf(relayShare, appShare float64) error {
	relay := relayShare * 60 * a.inForce["relay/prod"].rate
	traffic := flood.Traffic{Connects: relay, Messages: relay, AppRequests: appShare * 60 * a.inForce["app/$default"].rate}
	a.usd += traffic.USD()
	traffic.AppRequests += a.refused
	traffic.Messages += a.posts
	a.minutes[a.now] = traffic
	a.now = a.now.Add(time.Minute)
	a.applyThrottles()
	return a.brake.Run(a.t.Context())
}

// pass simulates d of traffic at a share of the throttles: 0 is none, and 1 is a full flood.
func (a *account) pass(d time.Duration, share float64) {
	a.t.Helper()
	a.passOf(d, share, share)
}

func (a *account) passOf(d time.Duration, relayShare, appShare float64) {
	a.t.Helper()
	for range d / time.Minute {
		if err := a.minuteOf(relayShare, appShare); err != nil {
			a.t.Fatal(err)
		}
	}
}

// want checks that all APIs are closed, or that all are open, and that the brake's state agrees.
func (a *account) want(closed bool) brake.State {
	a.t.Helper()
	for stage, open := range usual {
		want := open
		if closed {
			want = throttle{}
		}
		if a.set[stage] != want {
			a.t.Fatalf("%s: %s has the throttle %v, want %v", a.now, stage, a.set[stage], want)
		}
	}
	if !closed && a.calls != usualCalls {
		a.t.Fatalf("%s: the relay's calls have the throttle %v, want %v", a.now, a.calls, usualCalls)
	}
	state := a.state()
	if state.Engaged != closed || state.AppClosed || state.Failure != "" {
		a.t.Fatalf("%s: the state is %q, want Engaged = %t, without AppClosed or a failure", a.now, state, closed)
	}
	return state
}

func (a *account) state() brake.State {
	a.t.Helper()
	state, err := a.brake.State(a.t.Context())
	if err != nil {
		a.t.Fatal(err)
	}
	return state
}

func (a *account) GetMetricStatistics(_ context.Context, in *cloudwatch.GetMetricStatisticsInput, _ ...func(*cloudwatch.Options)) (*cloudwatch.GetMetricStatisticsOutput, error) {
	if a.down["metrics"] {
		return nil, errDown
	}
	if !in.StartTime.Before(*in.EndTime) {
		a.t.Errorf("CloudWatch refuses a start at %v with an end at %v", in.StartTime, in.EndTime)
	}
	a.reads++
	out := &cloudwatch.GetMetricStatisticsOutput{}
	for at := in.StartTime.Truncate(time.Minute); at.Before(a.now.Add(-flood.MetricsLag)); at = at.Add(time.Minute) {
		traffic := a.minutes[at.UTC()]
		var sum float64
		switch *in.Dimensions[0].Value + " " + *in.MetricName {
		case "relay ConnectCount":
			sum = traffic.Connects
		case "relay MessageCount":
			sum = traffic.Messages
		case "app Count":
			sum = traffic.AppRequests
		}
		if sum > 0 {
			out.Datapoints = append(out.Datapoints, watchtypes.Datapoint{Sum: &sum})
		}
	}
	return out, nil
}

func (a *account) GetStage(_ context.Context, in *apigatewayv2.GetStageInput, _ ...func(*apigatewayv2.Options)) (*apigatewayv2.GetStageOutput, error) {
	if f := a.onGetOnce; f != nil {
		a.onGetOnce = nil
		f()
	}
	a.gets++
	if a.getErr != nil {
		return nil, a.getErr
	}
	set, ok := a.set[*in.ApiId+"/"+*in.StageName]
	if !ok {
		return nil, &gatewaytypes.NotFoundException{}
	}
	if *in.ApiId != "relay" {
		return &apigatewayv2.GetStageOutput{DefaultRouteSettings: new(set.settings())}, nil
	}
	routes := map[string]gatewaytypes.RouteSettings{}
	for _, route := range stackspec.Routes() {
		routes[route] = set.settings()
	}
	return &apigatewayv2.GetStageOutput{DefaultRouteSettings: new(a.calls.settings()), RouteSettings: routes}, nil
}

func (a *account) UpdateStage(_ context.Context, in *apigatewayv2.UpdateStageInput, _ ...func(*apigatewayv2.Options)) (*apigatewayv2.UpdateStageOutput, error) {
	if a.down["stages"] {
		return nil, errDown
	}
	a.updates++
	clients := *in.DefaultRouteSettings
	if *in.ApiId == "relay" {
		a.calls = throttleOf(*in.DefaultRouteSettings)
		clients = in.RouteSettings["$connect"]
	}
	a.set[*in.ApiId+"/"+*in.StageName] = throttleOf(clients)
	return &apigatewayv2.UpdateStageOutput{}, nil
}

func (a *account) Publish(_ context.Context, in *sns.PublishInput, _ ...func(*sns.Options)) (*sns.PublishOutput, error) {
	if a.down["mail"] {
		return nil, errDown
	}
	if strings.Contains(*in.Subject, "nearly spent") {
		a.warnings = append(a.warnings, *in.Message)
	} else {
		a.mails = append(a.mails, *in.Message)
	}
	return &sns.PublishOutput{}, nil
}

func engaged(t *testing.T) *account {
	a := newAccount(t)
	a.pass(time.Hour, 1)
	a.want(true)
	return a
}

func TestFloodIsBrakedUntilMidnight(t *testing.T) {
	a := engaged(t)
	a.pass(day-time.Hour-time.Minute, 1)
	if state := a.want(true); !strings.Contains(state.String(), "engaged until 2030-01-03 00:00 UTC") {
		t.Errorf("the state is %q, want it engaged until midnight", state)
	}
	if a.updates != len(usual) {
		t.Errorf("%d changes of a stage, want one for each", a.updates)
	}
	if len(a.mails) != 1 || !strings.Contains(a.mails[0], "until 2030-01-03 00:00 UTC") {
		t.Errorf("the mails are %q, want one that names the next midnight", a.mails)
	}
	a.pass(time.Minute, 0)
	a.want(false)
	a.pass(day, 0)
	a.want(false)
}

func TestQuietRelayCountsSeldom(t *testing.T) {
	a := newAccount(t)
	a.pass(day, 0.001)
	state := a.want(false)
	if monthly := float64(a.reads) * flood.PerMetric * 365 / 12; monthly > personal.Counting(allowance-a.usd) {
		t.Errorf("%d reads a day cost %.3f USD a month, more than the model says", a.reads, monthly)
	}
	if a.updates != 0 || len(a.mails) != 0 || a.now.Sub(state.CountedAt) > time.Hour {
		t.Errorf("%d changes, %d mails, and the state %q, want no change, no mail and a count within the last hour", a.updates, len(a.mails), state)
	}
}

// Each flood spends a part of the allowance slowly, and then runs at the throttle from a random minute on.
func TestNoFloodCostsMoreThanTheModel(t *testing.T) {
	const days = 12
	random := rand.New(rand.NewPCG(1, 1))
	a := newAccount(t)
	most := personal.MonthlyBraked(allowance) * 12 / 365
	perMinute := flood.Traffic{Connects: 1200, Messages: 1200, AppRequests: 60 * flood.AppRate}.USD()
	var worst float64
	for n := range days {
		slow := time.Duration(60+random.IntN(23*60)) * time.Minute
		part := []float64{0, 0.5, 0.9, 0.999}[n%4]
		a.usd = 0
		a.reads = 0
		a.pass(slow, part*allowance/perMinute/slow.Minutes())
		a.pass(day-slow, 1)
		worst = max(worst, a.usd+float64(a.reads)*flood.PerMetric)
	}
	t.Logf("the worst day costs %.2f USD, and the model says %.2f", worst, most)
	if worst > most || worst < allowance {
		t.Error("the worst day must cost between the allowance and the model's bound")
	}
}

func TestDeploymentDoesNotUndoIt(t *testing.T) {
	a := engaged(t)
	a.resetStages()
	a.brake = a.newProcess(true, allowance)
	a.pass(time.Minute, 1)
	a.want(true)
	if len(a.mails) != 1 {
		t.Errorf("the brake sent %d mails, want 1", len(a.mails))
	}
}

func TestSettingsRelease(t *testing.T) {
	for name, process := range map[string]func(*account) *brake.Brake{
		"brake off":        func(a *account) *brake.Brake { return a.newProcess(false, allowance) },
		"higher allowance": func(a *account) *brake.Brake { return a.newProcess(true, 5) },
	} {
		t.Run(name, func(t *testing.T) {
			a := engaged(t)
			a.brake = process(a)
			a.pass(time.Minute, 0)
			a.want(false)
			a.pass(2*time.Hour, 0)
			a.want(false)
		})
	}
}

func TestBrakeThatIsOffDoesNothing(t *testing.T) {
	a := newAccount(t)
	a.brake = a.newProcess(false, allowance)
	a.pass(time.Minute, 1)
	if state := a.want(false); state.String() != "off" {
		t.Errorf("the state is %q, want off", state)
	}
	a.brake.Table = nil // it reads the table once in a process
	a.pass(time.Hour, 1)
	if a.reads != 0 || a.gets != 0 || a.updates != 0 {
		t.Errorf("%d reads of metrics, %d of stages and %d changes, want none", a.reads, a.gets, a.updates)
	}
}

func TestOwnerReleases(t *testing.T) {
	a := engaged(t)
	if err := a.newProcess(true, allowance).Release(t.Context()); err != nil {
		t.Fatal(err)
	}
	a.want(false)
	a.pass(2*time.Hour, 0)
	a.want(false)
	a.pass(time.Hour, 1)
	a.want(true)
	if len(a.mails) != 2 {
		t.Errorf("%d mails for two floods, want 2", len(a.mails))
	}
}

func TestReleaseDuringARunOfTheSweeper(t *testing.T) {
	a := engaged(t)
	a.onGetOnce = func() {
		if err := a.newProcess(true, allowance).Release(t.Context()); err != nil {
			t.Error(err)
		}
	}
	a.pass(2*time.Minute, 0)
	a.want(false)
}

func TestFailuresAreShownAndRetried(t *testing.T) {
	for _, call := range []string{"metrics", "stages", "mail"} {
		t.Run(call, func(t *testing.T) {
			a := newAccount(t)
			a.down[call] = true
			var err error
			for range 60 {
				err = a.minute(1)
			}
			if state := a.state(); !errors.Is(err, errDown) || !strings.Contains(state.String(), errDown.Error()) {
				t.Errorf("the error is %v, and the state %q, want %q in both", err, state, errDown)
			}
			if call == "stages" && (len(a.mails) != 1 || !strings.Contains(a.mails[0], "may continue")) {
				t.Errorf("the mails are %q, want one saying that the flood may continue", a.mails)
			}
			a.down[call] = false
			a.pass(time.Minute, 1)
			a.want(true)
			if len(a.mails) != 1 {
				t.Errorf("the brake sent %d mails, want 1", len(a.mails))
			}
		})
	}
}

func TestFailedReleaseIsRetried(t *testing.T) {
	a := engaged(t)
	a.pass(day-time.Hour-time.Minute, 0)
	a.down["stages"] = true
	if err := a.minute(0); !errors.Is(err, errDown) || !a.state().Engaged {
		t.Errorf("the error is %v, and the state %q, want %q and the brake still engaged", err, a.state(), errDown)
	}
	a.down["stages"] = false
	a.pass(time.Minute, 0)
	a.want(false)
}

func TestMailsNameTheStack(t *testing.T) {
	a := newAccount(t)
	a.pass(12*time.Hour, 0.05)
	if len(a.mails) == 0 || len(a.warnings) == 0 {
		t.Fatalf("a slow flood sent %d mails and %d warnings, want both", len(a.mails), len(a.warnings))
	}
	const place = " --stack Home-Relay --region eu-west-1"
	for _, mail := range append(a.mails, a.warnings...) {
		if strings.Count(mail, "blindpost aws ") != strings.Count(mail, place) {
			t.Errorf("want%s in each command of this mail:\n%s", place, mail)
		}
		for _, want := range []string{"aws deploy" + place, "blindpost:brake-allowance", "account 123456789012"} {
			if !strings.Contains(mail, want) {
				t.Errorf("want %q in this mail:\n%s", want, mail)
			}
		}
	}
}
