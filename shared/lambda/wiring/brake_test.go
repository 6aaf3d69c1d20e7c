package wiring_test

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"

	"blindpost/shared/lambda/brake"
	"blindpost/shared/lambda/wiring"
	"blindpost/shared/table"
	"blindpost/shared/table/mem"
)

type floodedMetrics struct{}

func (floodedMetrics) GetMetricStatistics(context.Context, *cloudwatch.GetMetricStatisticsInput, ...func(*cloudwatch.Options)) (*cloudwatch.GetMetricStatisticsOutput, error) {
	return &cloudwatch.GetMetricStatisticsOutput{Datapoints: []types.Datapoint{{Sum: aws.Float64(1e6)}}}, nil
}

// When the metrics show a flood, a scheduled sweep must engage the spending brake, which sets every API's throttle to 0.
// Releasing the brake restores them. The test uses the real SDK client, because it might omit a limit of 0 as empty.
func TestSweeperBrakes(t *testing.T) {
	var mu sync.Mutex
	changes := map[string]string{}
	gateway := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		if r.Method == http.MethodPatch {
			body, _ := io.ReadAll(r.Body)
			changes[r.URL.Path] = string(body)
		}
		_, _ = io.WriteString(w, "{}")
	}))
	defer gateway.Close()
	v, err := wiring.Load(append([]string{
		"BLINDPOST_BRAKE=true", "BLINDPOST_THROTTLE_RATE=7", "BLINDPOST_API_ID=relay", "BLINDPOST_APP_API_ID=app", "BLINDPOST_HTTP_API_ID=http",
	}, minimal...), wiring.Sweeper)
	if err != nil {
		t.Fatal(err)
	}
	cfg := aws.Config{
		Region: "eu-central-1", BaseEndpoint: &gateway.URL, HTTPClient: gateway.Client(),
		Credentials: credentials.NewStaticCredentialsProvider("id", "key", ""),
	}
	backend := wiring.AWSWith(v, cfg)
	backend.Log = slog.New(slog.DiscardHandler)
	backend.Now = func() time.Time { return sampleTime }
	items := mem.New(backend.Now)
	backend.Table = func(context.Context) (table.Table, error) { return items, nil }
	backend.BrakeClients = func(context.Context) (brake.Clients, error) {
		clients := brake.NewClients(cfg)
		clients.Metrics = floodedMetrics{}
		return clients, nil
	}
	app := wiring.New(v, backend)
	want := func(relayRate, appRate string) {
		t.Helper()
		mu.Lock()
		defer mu.Unlock()
		for stage, rate := range map[string]string{"relay/stages/prod": relayRate, "http/stages/$default": relayRate, "app/stages/$default": appRate} {
			if got := changes["/v2/apis/"+stage]; !strings.Contains(got, `"throttlingRateLimit":`+rate+"}") {
				t.Errorf("%s was sent %q, want the rate %s", stage, got, rate)
			}
		}
	}

	// Add a pending alarm, which rings if a computer fails to check in. The alarms' clock must stop while the brake
	// blocks all check-ins.
	clock := table.Key{Partition: "alarms", Sort: "clock"}
	err = items.Transact(t.Context(), []table.Op{
		{Action: table.Put, Key: clock, Set: table.Attrs{"at": table.Number(sampleTime.Add(-time.Minute).UnixMilli())}},
		{Action: table.Put, Key: table.Key{Partition: "alarms", Sort: "due/9"}},
		{Action: table.Put, Key: table.Key{Partition: "due", Sort: "000000000000/skald/alarms"}, Set: table.Attrs{"g": table.String("skald/alarms")}},
	})
	if err != nil {
		t.Fatal(err)
	}
	sweep := func(wantClock time.Duration) {
		t.Helper()
		if _, err := app.Invoke(t.Context(), wiring.Sweeper, readEvent(t, scheduled)); err != nil {
			t.Fatal(err)
		}
		if it, err := items.Get(t.Context(), clock); err != nil || it.Attrs["up"].Num() != wantClock.Milliseconds() {
			t.Errorf("the alarm clock is %v, want %v: %v", it.Attrs["up"].Num(), wantClock, err)
		}
	}
	sweep(0)
	want("0", "0")
	b, err := app.Brake(t.Context())
	if err == nil {
		err = b.Release(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	want("7", "5")
	sweep(time.Minute)
}
