package settings

import (
	"strings"
	"testing"
)

// A Kubernetes Service or a Docker link called blindpost puts variables with our prefix into
// the environment of every container beside it.
func TestVariablesOfAService(t *testing.T) {
	for _, kv := range []string{
		"BLINDPOST_SERVICE_HOST=10.96.0.12", "BLINDPOST_SERVICE_PORT=8443", "BLINDPOST_SERVICE_PORT_WSS=8443",
		"BLINDPOST_PORT=tcp://10.96.0.12:8443", "BLINDPOST_PORT_8443_TCP=tcp://10.96.0.12:8443",
		"BLINDPOST_PORT_8443_TCP_PROTO=tcp", "BLINDPOST_PORT_8443_TCP_PORT=8443", "BLINDPOST_PORT_8443_TCP_ADDR=10.96.0.12",
		"BLINDPOST_PORT_53_UDP_ADDR=10.96.0.12",
		// A second Service, blindpost-metrics.
		"BLINDPOST_METRICS_SERVICE_HOST=10.96.0.13", "BLINDPOST_METRICS_SERVICE_PORT=9464",
		"BLINDPOST_METRICS_PORT=tcp://10.96.0.13:9464", "BLINDPOST_METRICS_PORT_9464_TCP_ADDR=10.96.0.13",
	} {
		v := For(Binary, Flag)
		if err := v.SetEnviron([]string{kv}); err != nil {
			t.Errorf("SetEnviron(%s) = %v, want nil", kv, err)
		}
	}
	for kv, nearest := range map[string]string{
		"BLINDPOST_PORT=8443":                "",
		"BLINDPOST_LISTEN_PORT=8443":         "BLINDPOST_LISTEN",
		"BLINDPOST_MAX_CONECTIONS=5":         "BLINDPOST_MAX_CONNECTIONS",
		"BLINDPOST_SERVICE_HOSTS=10.96.0.12": "",
		"BLINDPOST_PORT_8443_TCP_ADR=here":   "",
	} {
		err := For(Binary, Flag).SetEnviron([]string{kv})
		if err == nil || !strings.Contains(err.Error(), nearest) {
			t.Errorf("%s: %v, want a word about %s", kv, err, nearest)
		}
	}
	for _, s := range All(AllReaders) {
		if kv := strings.TrimPrefix(s.Variable(), Prefix) + "=tcp://x"; isServiceVariable(kv) {
			t.Errorf("%s would be ignored", s.Variable())
		}
	}
}
