package costrun

import (
	"encoding/json"
	"maps"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/aws/stackspec"
)

// metricSums adds up lines in the embedded metric format.
type metricSums struct {
	mu    sync.Mutex
	sums  map[string]float64
	bytes int
}

func (m *metricSums) Write(line []byte) (int, error) {
	var members map[string]any
	if err := json.Unmarshal(line, &members); err != nil {
		return 0, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.bytes += len(line) + eventLog
	for name, value := range members {
		if n, ok := value.(float64); ok {
			m.sums[name] += n
		}
	}
	return len(line), nil
}

// metricsOfASession returns what the functions publish while one phone is woken and used.
func metricsOfASession(t *testing.T, env ...string) *metricSums {
	m := &metricSums{sums: map[string]float64{}}
	synctest.Test(t, func(t *testing.T) {
		h := openVariant(t, 1, maxAge, nil, variant{env: env, jobsQueue: true, metrics: m}).newHousehold(0, nil)
		h.session(h.phones[0], time.Now().Add(sleepBefore))
		h.end()
		time.Sleep(time.Minute)
	})
	return m
}

// The functions publish metrics only if a namespace is set. The metrics must then match the simulated traffic, and their
// log lines cost at most a cent a month.
func TestDashboardMetrics(t *testing.T) {
	if m := metricsOfASession(t); m.bytes != 0 {
		t.Errorf("without the dashboard the functions publish %v, want nothing", m.sums)
	}
	m := metricsOfASession(t, "BLINDPOST_METRICS_NAMESPACE=Blindpost/Blindpost")
	const sessionsADay = phones * sessions
	want := map[string]float64{
		stackspec.MessagesStored:        storedADay / sessionsADay,
		stackspec.MessagesDelivered:     storedADay / sessionsADay,
		stackspec.LiveMessagesDelivered: liveADay / sessionsADay,
		stackspec.PushMetrics["ok"]:     storedWhileAsleep,
	}
	if !maps.Equal(m.sums, want) {
		t.Errorf("the functions publish %v, want %v", m.sums, want)
	}
	// CloudWatch Logs charges 0.50 USD for each GB ingested.
	const usdPerByte = 0.50 / (1 << 30)
	if usd := float64(m.bytes*sessionsADay) * 365 / 12 * usdPerByte; usd > 0.01 {
		t.Errorf("a household's lines cost %.4f USD a month, want at most 0.01 as in docs/relay/aws-cost.md", usd)
	}
}
