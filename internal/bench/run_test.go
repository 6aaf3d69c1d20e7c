package bench

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"blindpost/internal/test/rig"
	"blindpost/internal/test/util/shortform"
	"blindpost/shared/standalone"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// localRelay is a whole relay in this process.
type localRelay struct {
	node   *standalone.Node
	target Target
	dir    string
	halted bool
	served chan error

	mu       sync.Mutex
	measured []string
	usage    func() (Usage, bool)
	stopped  bool
}

var _ Relay = (*localRelay)(nil)

func (r *localRelay) Target() Target { return r.target }

func (r *localRelay) Usage() (Usage, bool) {
	if r.usage == nil {
		return Usage{}, false
	}
	return r.usage()
}

func (r *localRelay) Measuring(what string, _ time.Duration) func() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.measured = append(r.measured, what)
	return func() {}
}

func (r *localRelay) Stop() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.stopped {
		return errors.New("stopped twice")
	}
	r.stopped = true
	if r.halted {
		return nil
	}
	return r.shutdown()
}

func (r *localRelay) Halt(kill bool) (string, error) {
	r.halted = true
	if !kill {
		return r.dir, r.shutdown()
	}
	// A copy of this moment is what a kill would leave.
	var file bytes.Buffer
	_, err := r.node.Database().Backup(context.Background(), &file)
	return r.dir, errors.Join(err, r.shutdown(), os.WriteFile(filepath.Join(r.dir, standalone.DatabaseFile), file.Bytes(), 0o600))
}

func (r *localRelay) shutdown() error {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	return errors.Join(r.node.Shutdown(ctx, 0), <-r.served)
}

// launcher launches relays and remembers them.
type launcher struct {
	t      testing.TB
	limits func(*standalone.Limits)
	usage  func() (Usage, bool)
	relays []*localRelay

	noTickets bool
}

func (h *launcher) launch(ctx context.Context, plain bool, database string) (Relay, error) {
	cfg := standalone.Config{DataDir: h.t.TempDir(), Limits: rig.OpenLimits(), MaxDatabase: 1 << 30}
	if database != "" {
		if err := os.Rename(database, filepath.Join(cfg.DataDir, standalone.DatabaseFile)); err != nil {
			return nil, err
		}
	}
	l := &cfg.Limits.Relay
	l.MailboxCap = 0
	l.ConnectionsPerIP = 0
	l.MessagesPerMinute = 0
	l.ControlPerMinute = 0
	a := &cfg.Limits.Agentknock
	a.ClientExchangesPerMinute = 0
	a.DeviceExchangesPerMinute = 0
	a.ClientOpenExchanges = 0
	a.DeviceOpenExchanges = 0
	a.FramesPerMinute = 0
	b := &cfg.Limits.Aelos
	b.BoatFrames = 0
	b.ViewerFrames = 0
	b.Commands = 0
	b.CommandBytes = 0
	b.Handshakes = 0
	const secret = "the-minter-of-tokens-shares-this-with-the-relay"
	cfg.Aelos.Secrets = func(context.Context) ([]string, error) { return []string{secret}, nil }
	if h.limits != nil {
		h.limits(&cfg.Limits)
	}
	r := &localRelay{served: make(chan error, 1), usage: h.usage, dir: cfg.DataDir}
	r.target.AelosSecret = []byte(secret)
	if plain {
		cfg.Transport.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}
	} else {
		s := httptest.NewTLSServer(nil) // for its certificate
		s.Close()
		cfg.Transport.TLS = &tls.Config{Certificates: s.TLS.Certificates, SessionTicketsDisabled: h.noTickets}
		r.target.TLS = s.Client().Transport.(*http.Transport).TLSClientConfig.Clone()
		r.target.TLS.ServerName = "example.com"
	}
	var err error
	if r.node, err = standalone.Open(cfg); err != nil {
		return nil, err
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, errors.Join(err, r.node.Shutdown(ctx, 0))
	}
	r.target.Addr = listener.Addr().String()
	r.target.Host = "localhost"
	go func() { r.served <- r.node.Serve(context.WithoutCancel(ctx), listener) }()
	h.relays = append(h.relays, r)
	return r, nil
}

// tiny returns a configuration that runs quickly, and whose results are meaningless.
func tiny() Config {
	c := Default()
	c.FewPairs = 4
	c.ManyPairs = 6
	c.Senders = 3
	c.Askers = 6
	c.Agents = 5
	c.Idle = 7
	c.Pipes = 9
	c.Silent = 7
	c.Speakers = 2
	c.Households = 3
	c.RestartTimes = 4
	c.ScaleTimes = 5
	// A fifth of the boats publish within the measured time.
	c.Boats = 60
	c.Viewers = 3
	c.LatencyRate = 2000
	c.Warmup = 20 * time.Millisecond
	c.Measure = 200 * time.Millisecond
	c.Patience = 0
	return c
}

// counting returns a fake Usage function whose figures grow with each call.
func counting() func() (Usage, bool) {
	var n int64
	return func() (Usage, bool) {
		n++
		return Usage{Resident: n * 7000, Anonymous: n * 700, CPU: time.Duration(n) * time.Second}, true
	}
}

// Run measures every part against a real relay in this process.
func TestRunMeasuresAll(t *testing.T) {
	shortform.Skip(t)
	h := &launcher{t: t, usage: counting()}
	cfg := tiny()
	var progress []string
	cfg.Progress = func(s string) { progress = append(progress, s) }
	report, err := Run(t.Context(), cfg, h.launch)
	if err != nil {
		t.Fatal(err)
	}
	for _, k := range []Key{
		"live_msgs_per_s_64", "live_p99_ms_64", "live_msgs_per_s_1000", "live_p99_ms_1000",
		"stored_msgs_per_s", "drain_msgs_per_s", "auth_per_s", "auth_tls_per_s", "idle_bytes_plain", "idle_bytes_tls",
		"agentknock_exchanges_per_s", "agentknock_p50_ms", "agentknock_p99_ms", "agentknock_relay_cpu_us_per_exchange",
		"aelos_snapshots_per_s_1k", "aelos_snapshots_per_s_32k", "aelos_relay_cpu_us_per_copy_1k", "aelos_relay_cpu_us_per_copy_32k",
		"aelos_p50_ms_1000_boats", "aelos_p99_ms_1000_boats", "aelos_max_ms_1000_boats", "aelos_relay_cpu_percent_1000_boats",
		"pipe_mib_per_s", "pipe_bare_proxy_mib_per_s", "pipe_mib_per_s_200", "pipe_others_p99_ms", "pipe_relay_cpu_us_per_mib",
		"live_p50_ms_64", "live_relay_cpu_us_per_msg_1000", "idle_anonymous_bytes_tls", "drain_msgs",
		"auth_resumed_per_s", "agentknock_half_p99_ms", "wave_max_ms", "restart_first_auth_ms",
		"scale_connect_ratio", "scale_store_ratio", "scale_sweep_ratio", "scale_expiry_ratio", "scale_upkeep_us_many",
	} {
		if report[k] <= 0 {
			t.Errorf("%s is %v, want more than 0", k, report[k])
		}
	}
	for _, k := range []LiveKeys{LiveFew, LiveMany, Exchanges} {
		if report[k.P50] > report[k.P99] || report[k.P99] > report[k.Most] {
			t.Errorf("latencies are out of order: %v, %v, %v", report[k.P50], report[k.P99], report[k.Most])
		}
		if report[k.LatencyRate] > min(cfg.LatencyRate, cfg.LatencyShare*report[k.Rate]) {
			t.Errorf("latency was measured at %v/s of %v/s, want a load within LatencyRate and LatencyShare", report[k.LatencyRate], report[k.Rate])
		}
	}
	if got := int(report[DrainMessages]) % storedBatch; got != 0 {
		t.Errorf("%v messages were drained, which are no whole batches", report[DrainMessages])
	}
	if len(progress) != len(Parts()) || len(h.relays) != len(Parts())+3 { // restart and scale start further ones
		t.Errorf("Run of %d parts started %d relays and reported progress %d times, want one each for a part and 3 more relays", len(Parts()), len(h.relays), len(progress))
	}
	var measured []string
	for _, r := range h.relays {
		if !r.stopped {
			t.Error("a relay was not stopped")
		}
		measured = append(measured, r.measured...)
	}
	want := []string{"live-few-rate", "live-few-latency", "live-many-rate", "live-many-latency", "stored", "drain", "exchanges-rate", "exchanges-latency",
		"exchanges-half", "auth-plain", "auth-tls", "auth-resumed", "idle-plain", "idle-tls", "aelos-small", "aelos-large", "aelos-fleet",
		"pipe-rate", "pipe-proxy", "pipe-alone", "pipe-others", "scale-one", "scale-many"}
	if !slices.Equal(measured, want) {
		t.Errorf("measured %v, want %v", measured, want)
	}
}

func TestRunMeasuresOnlyWhatIsWanted(t *testing.T) {
	for _, c := range []struct {
		only  []string
		plain []string // the names of the parts that must be selected
	}{
		{[]string{"auth"}, []string{"auth-plain", "auth-tls", "auth-resumed"}},
		{[]string{"aelos"}, []string{"aelos-small", "aelos-large", "aelos-fleet"}},
		{[]string{"idle-tls", "live-few"}, []string{"live-few", "idle-tls"}},
		{[]string{"drain"}, []string{"stored"}},
		{[]string{"live", "stored", "drain"}, []string{"live-few", "live-many", "stored"}},
	} {
		cfg := tiny()
		cfg.Only = c.only
		parts, err := cfg.parts()
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, p := range parts {
			got = append(got, p.name)
		}
		if !slices.Equal(got, c.plain) {
			t.Errorf("only %v: got %v, want %v", c.only, got, c.plain)
		}
	}
	cfg := tiny()
	cfg.Only = []string{"live-few"}
	report, err := Run(t.Context(), cfg, (&launcher{t: t}).launch)
	if err != nil {
		t.Fatal(err)
	}
	if len(report) != 5 || report[LiveFew.Rate] == 0 { // no processor time: this relay does not tell
		t.Errorf("Run of live-few = %v, want its 5 figures", report)
	}
}

// Memory that cannot be known is left out, unless it was asked for.
func TestRunWithoutUsage(t *testing.T) {
	shortform.Skip(t)
	cfg := tiny()
	report, err := Run(t.Context(), cfg, (&launcher{t: t}).launch)
	if err != nil {
		t.Fatal(err)
	}
	if _, ok := report[IdlePlain.Resident]; ok || report[AuthTLS.Rate] == 0 {
		t.Errorf("Run without usage = %v, want rates but no memory figures", report)
	}
	cfg.Only = []string{"idle-plain"}
	if _, err := Run(t.Context(), cfg, (&launcher{t: t}).launch); !errors.Is(err, errNoUsage) {
		t.Errorf("Run of idle-plain without usage = %v, want %v", err, errNoUsage)
	}
}

// If the relay refuses something, Run fails with the refusal's code, and does not hang.
func TestRunFailsWithTheRelay(t *testing.T) {
	for _, c := range []struct {
		only   string
		limits func(*standalone.Limits)
		want   string
	}{
		{"live-few", func(l *standalone.Limits) { l.Relay.MessagesPerMinute = 40 }, "rate_limited"},
		{"live-few", func(l *standalone.Limits) { l.Relay.ConnectionsPerIP = 9 }, "429"},
		{"live-few", func(l *standalone.Limits) { l.Skald.MaxLiveFrame = 100; l.Skald.MaxFrame = 1000 }, "payload_too_large"},
		{"stored", func(l *standalone.Limits) { l.Relay.MailboxCap = 5 }, "queue_full"},
		{"exchanges", func(l *standalone.Limits) { l.Agentknock.ClientExchangesPerMinute = 1 }, "RATE_LIMITED"},
		{"exchanges", func(l *standalone.Limits) { l.Relay.ConnectionsPerIP = 9 }, "429"},
		// One for each that may be the first to be refused: a call, a device, a client.
		{"exchanges", func(l *standalone.Limits) { l.Relay.ConnectionsPerIP = 1 }, "429"},
		{"exchanges", func(l *standalone.Limits) { l.Relay.ConnectionsPerIP = 2 }, "429"},
		{"exchanges", func(l *standalone.Limits) { l.Relay.ConnectionsPerIP = 3 }, "429"},
		{"exchanges", func(l *standalone.Limits) { l.Relay.ConnectionsPerIP = 4 }, "429"},
		{"aelos-small", func(l *standalone.Limits) { l.Aelos.MaxViewers = 2 }, "limit"},
		{"aelos-large", func(l *standalone.Limits) { l.Aelos.MaxFrame = 20 << 10 }, "limit"},
		{"aelos-fleet", func(l *standalone.Limits) { l.Relay.ConnectionsPerIP = 9 }, "429"},
		{"auth-plain", func(l *standalone.Limits) { l.Relay.ConnectionsPerIP = 9 }, "429"},
		{"idle-tls", func(l *standalone.Limits) { l.Relay.ConnectionsPerIP = 2 }, "429"},
	} {
		t.Run(c.only+" "+c.want, func(t *testing.T) {
			t.Parallel()
			cfg := tiny()
			cfg.Only = []string{c.only}
			h := &launcher{t: t, limits: c.limits, usage: counting()}
			_, err := Run(t.Context(), cfg, h.launch)
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("Run = %v, want an error containing %q", err, c.want)
			}
		})
	}
}

// When the context ends, so does the measurement, and the relay with it.
func TestRunEndsWithItsContext(t *testing.T) {
	for _, only := range Parts() {
		t.Run(only, func(t *testing.T) {
			t.Parallel() // it mostly waits
			ctx, cancel := context.WithCancel(t.Context())
			cfg := tiny()
			cfg.Only = []string{only}
			cfg.Warmup = time.Hour
			cfg.Measure = time.Hour
			cfg.Patience = time.Hour
			cfg.Idle = 2
			h := &launcher{t: t}
			looks := counting()
			h.usage = func() (Usage, bool) { // memory that never comes to rest
				u, ok := looks()
				if u.Resident > 3*7000 {
					cancel()
				}
				return u, ok
			}
			launch := func(ctx context.Context, plain bool, database string) (Relay, error) {
				if only == "restart" && database != "" { // this part has no pause in which a timer could cancel it
					cancel()
				}
				return h.launch(ctx, plain, database)
			}
			if !strings.HasPrefix(only, "idle") && !strings.HasPrefix(only, "auth") {
				time.AfterFunc(300*time.Millisecond, cancel)
			}
			_, err := Run(ctx, cfg, launch)
			cancel()
			if !errors.Is(err, context.Canceled) {
				t.Errorf("Run = %v, want context.Canceled", err)
			}
			if len(h.relays) == 0 || slices.ContainsFunc(h.relays, func(r *localRelay) bool { return !r.stopped }) {
				t.Error("the relay was not stopped")
			}
		})
	}
}

func TestRunStopsWhenNoRelayStarts(t *testing.T) {
	sorry := errors.New("sorry")
	_, err := Run(t.Context(), tiny(), func(context.Context, bool, string) (Relay, error) { return nil, sorry })
	if !errors.Is(err, sorry) {
		t.Errorf("Run = %v, want the launcher's error", err)
	}
}

func TestCheck(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*Config)
		want   string
	}{
		{"default", func(*Config) {}, ""},
		{"short", func(c *Config) { *c = Short() }, ""},
		{"no pairs", func(c *Config) { c.ManyPairs = 0 }, "pairs"},
		{"no senders", func(c *Config) { c.Senders = 0 }, "senders"},
		{"no burst", func(c *Config) { c.Burst = 0 }, "burst"},
		{"tiny message", func(c *Config) { c.MessageBytes = 15 }, "16 bytes"},
		{"large message", func(c *Config) { c.MessageBytes = 1 << 20 }, "32 KiB"},
		{"no boats", func(c *Config) { c.Boats = 0 }, "boats"},
		{"large snapshot", func(c *Config) { c.LargeSnapshot = 1 << 20 }, "60 KiB"},
		{"no time", func(c *Config) { c.Measure = 0 }, "time"},
		{"no load", func(c *Config) { c.LatencyRate = 0 }, "load"},
		{"too much load", func(c *Config) { c.LatencyShare = 1.1 }, "load"},
		{"a part that is not", func(c *Config) { c.Only = []string{"idle", "dead"} }, `"dead"`},
		{"half a name", func(c *Config) { c.Only = []string{"live-"} }, `"live-"`},
	} {
		cfg := Default()
		c.change(&cfg)
		err := cfg.Check()
		if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: Check = %v, want %q", c.name, err, c.want)
		}
	}
}

func TestConnections(t *testing.T) {
	c := Default()
	if got := c.Connections(); got < c.Idle {
		t.Errorf("Connections for all parts = %d, want at least %d", got, c.Idle)
	}
	c.Only = []string{"stored"}
	if got := c.Connections(); got < 2*c.Senders || got >= c.Idle {
		t.Errorf("Connections for the stored part = %d, want at least %d and less than %d", got, 2*c.Senders, c.Idle)
	}
}

func TestGoals(t *testing.T) {
	for _, c := range []struct {
		key  Key
		v    float64
		want bool
	}{
		{LiveFew.Rate, 50_000, true}, {LiveFew.Rate, 49_999, false},
		{LiveFew.P99, 5.9, true}, {LiveFew.P99, 6.1, false},
		{IdleTLS.Resident, 10_500, true}, {IdleTLS.Resident, 10_501, false},
	} {
		if got := Goals[c.key].Met(c.v); got != c.want {
			t.Errorf("Goals[%s].Met(%v) = %v, want %v", c.key, c.v, got, c.want)
		}
	}
	if len(Goals) != 16 {
		t.Errorf("there are %d goals, want 16", len(Goals))
	}
}
