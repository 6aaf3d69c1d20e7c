package operator

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"blindpost/shared/lambda/wiring"
	"blindpost/shared/relay/admin"
	"blindpost/shared/relay/core"
	"blindpost/shared/settings"
	"blindpost/shared/table"
	"blindpost/shared/table/mem"
)

// The functions of v0.0.1 have these variables.
func TestOpenReadsFormerNames(t *testing.T) {
	s, err := Open(aws.Config{Region: "eu-central-1"}, map[string]string{
		"BLINDPOST_TABLE":             "t",
		"BLINDPOST_JOBS_QUEUE_URL":    "https://sqs.eu-central-1.amazonaws.com/0/jobs",
		"BLINDPOST_INGRESS_QUEUE_URL": "https://sqs.eu-central-1.amazonaws.com/0/ingress.fifo",
		"BLINDPOST_CALLBACK_URL":      "https://api.example.org/prod",
		"BLINDPOST_FRONT_SECRET_ARN":  "arn:x",
	}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	if url, arn := settings.APICallbackURL.Of(s.values), settings.CallbackSecretARN.Of(s.values); url != "https://api.example.org/prod" || arn != "arn:x" {
		t.Errorf("api-callback-url = %q and callback-secret-arn = %q, want the values of their former names", url, arn)
	}
}

// With today's defaults, `admin` would call an open relay private, and `aws release` would lower its throttle.
func TestOpenFillsTheGapsOfAnOlderStack(t *testing.T) {
	for want, variables := range map[string]map[string]string{
		"open open 500 1000 false": {},
		"ask open 500 1000 true":   {"BLINDPOST_ADMISSION": "skald=ask", "BLINDPOST_BRAKE": "true"},
		"ask ask 20 200 false":     {"BLINDPOST_ADMISSION": "ask,aelos=open", "BLINDPOST_THROTTLE_RATE": "20", "BLINDPOST_THROTTLE_BURST": "200"},
	} {
		variables["BLINDPOST_TABLE"] = "t"
		variables["BLINDPOST_INGRESS_QUEUE_URL"] = "https://sqs.eu-central-1.amazonaws.com/0/ingress.fifo"
		s, err := Open(aws.Config{Region: "eu-central-1"}, variables, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		v := s.values
		admission := core.AdmissionFrom(v)
		got := fmt.Sprintf("%s %s %d %d %t", admission.ModeOf("skald"), admission.ModeOf("agentknock"),
			settings.ThrottleRate.Of(v), settings.ThrottleBurst.Of(v), settings.Brake.Of(v))
		if got != want {
			t.Errorf("Open(%v) has the modes, throttles and brake %q, want %q", variables, got, want)
		}
	}
}

func TestStoredRulesAreIgnoredWithoutTheSettingQuota(t *testing.T) {
	items := mem.New(time.Now)
	open := func(quota string) *Stack {
		v, err := wiring.Load([]string{
			"BLINDPOST_TABLE=t", "BLINDPOST_INGRESS_QUEUE_URL=https://sqs.example.org/0/ingress.fifo", "BLINDPOST_QUOTA=" + quota,
		}, wiring.Sweeper)
		if err != nil {
			t.Fatal(err)
		}
		backend := wiring.AWSWith(v, aws.Config{Region: "eu-central-1"})
		backend.Table = func(context.Context) (table.Table, error) { return items, nil }
		backend.Log = slog.New(slog.DiscardHandler)
		return &Stack{app: wiring.New(v, backend)}
	}
	wantIgnored := func(quota string, want ...string) {
		t.Helper()
		if got, err := open(quota).IgnoredQuotaRules(t.Context()); err != nil || !slices.Equal(got, want) {
			t.Errorf("IgnoredQuotaRules with quota=%s = %q, %v, want %q", quota, got, err, want)
		}
	}
	wantIgnored("")
	a, err := open("members=0").Admin(t.Context())
	if err == nil {
		_, err = a.Quota(t.Context(), admin.Request{Rules: "members=3,pro:members=9"})
	}
	if err != nil {
		t.Fatal(err)
	}
	wantIgnored("members=0")
	wantIgnored("", "members=3", "pro:members=9")
}
