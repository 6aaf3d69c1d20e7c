package wiring_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"blindpost/shared/lambda/wiring"
	"blindpost/shared/settings"
)

func TestFormerNamesAreRefused(t *testing.T) {
	for former, current := range map[string]string{
		"CALLBACK_URL=https://a.example/s": "API_CALLBACK_URL",
		"AGENTKNOCK_WAKE_INTERVAL=7s":      "PUSH_WAKE_INTERVAL",
		"LAMBDA_PATH_PARAMETER=q":          "PATH_PARAMETER",
		"FRONT_SECRET_ARN=arn:x":           "CALLBACK_SECRET_ARN",
		"FRONT_SECRET_FILE=/f":             "CALLBACK_SECRET_FILE",
	} {
		_, err := wiring.Load(append(slices.Clone(minimal), settings.Prefix+former), wiring.Connect)
		if want := "renamed to " + settings.Prefix + current; err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Load with %s = %v, want an error with %q", former, err, want)
		}
	}
}

func TestHarmlessVariablesAreAccepted(t *testing.T) {
	for env, want := range map[string]map[string]string{
		"UNKNOWN= LISTEN= FRONT_SECRET_ARN=": {},
		"PUSH_APNS_ENVIRONMENT=production":   {"push-apns-environment": "production"},
	} {
		environ := slices.Clone(minimal)
		for kv := range strings.FieldsSeq(env) {
			environ = append(environ, settings.Prefix+kv)
		}
		for _, f := range []wiring.Function{wiring.Connect, wiring.Message, wiring.Disconnect, wiring.Sweeper} {
			v, err := wiring.Load(environ, f)
			if err != nil {
				t.Errorf("Load for %s with %s = %v, want no error", f, env, err)
				continue
			}
			got := v.Told(settings.Functions)
			for _, name := range []string{"table", "jobs-queue-url", "ingress-queue-url"} {
				delete(got, name)
			}
			if !maps.Equal(got, want) {
				t.Errorf("Load for %s with %s = %v, want %v", f, env, got, want)
			}
		}
	}
}

func TestMetricsNamespaceHasTwoVariables(t *testing.T) {
	for env, want := range map[string]string{
		"METRICS_NAMESPACE=Stack":                                 "Stack",
		"BLINDPOST_METRICS_NAMESPACE=Own":                         "Own",
		"BLINDPOST_METRICS_NAMESPACE=Own METRICS_NAMESPACE=Stack": "Own",
	} {
		v, err := wiring.Load(slices.Concat(minimal, strings.Fields(env)), wiring.Message)
		if err != nil {
			t.Fatal(err)
		}
		if got := settings.MetricsNamespace.Of(v); got != want {
			t.Errorf("the namespace with %s = %q, want %q", env, got, want)
		}
	}
}
