package wiring_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"blindpost/shared/lambda/wiring"
	"blindpost/shared/settings"
)

// Environments that an earlier release accepted must keep their meaning.
func TestReleasedVariables(t *testing.T) {
	for env, want := range map[string]map[string]string{
		"CALLBACK_URL=https://a.example/s":                  {"api-callback-url": "https://a.example/s"},
		"AGENTKNOCK_WAKE_INTERVAL=7s":                       {"push-wake-interval": "7s"},
		"PUSH_WAKE_INTERVAL=1s AGENTKNOCK_WAKE_INTERVAL=7s": {"push-wake-interval": "1s"},
		"AGENTKNOCK_WAKE_INTERVAL=7s PUSH_WAKE_INTERVAL=1s": {"push-wake-interval": "1s"},
		"FRONT_SECRET_ARN=arn:x":                            {"callback-secret-arn": "arn:x"},
		"FRONT_SECRET_ARN= FRONT_SECRET_FILE=/f":            {"callback-secret-file": "/f"},
		"UNKNOWN= LISTEN=":                                  {},
		"PUSH_APNS_ENVIRONMENT=production":                  {"push-apns-environment": "production"},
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
