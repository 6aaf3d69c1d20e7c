package bench

import "time"

// Report is what was measured, by key. What was not measured is not in it.
type Report map[Key]float64

// Key names a number. Its unit is in its name.
type Key string

// LiveKeys name the results for live messages. Rate is the throughput, LatencyRate the load at which
// the latencies P50, P99 and Most (the maximum) were measured, and CPU the relay's time per message.
type LiveKeys struct{ Rate, LatencyRate, P50, P99, Most, CPU Key }

// AuthKeys are the numbers of connections and authentications.
type AuthKeys struct{ Rate, CPU Key }

// AelosKeys are the numbers of one boat that publishes to some viewers. Rate counts
// snapshots, each of which goes to every viewer; CPU is what the relay spends on
// one copy.
type AelosKeys struct{ Rate, CPU Key }

// FleetKeys are the numbers of boats that publish once a second. CPU is the share
// of one processor that the relay uses, in percent.
type FleetKeys struct{ P50, P99, Most, CPU Key }

// IdleKeys are the numbers of idle connections. Anonymous leaves out files that
// are mapped into memory, such as the database.
type IdleKeys struct{ Resident, Anonymous Key }

// The keys. The numbers in their names are those of [Default].
var (
	LiveFew = LiveKeys{
		"live_msgs_per_s_64", "live_latency_load_msgs_per_s_64", "live_p50_ms_64", "live_p99_ms_64", "live_max_ms_64",
		"live_relay_cpu_us_per_msg_64",
	}
	LiveMany = LiveKeys{
		"live_msgs_per_s_1000", "live_latency_load_msgs_per_s_1000", "live_p50_ms_1000", "live_p99_ms_1000", "live_max_ms_1000",
		"live_relay_cpu_us_per_msg_1000",
	}
	// Exchanges are those of Agentknock, whole and durable.
	Exchanges = LiveKeys{
		"agentknock_exchanges_per_s", "agentknock_latency_load_exchanges_per_s", "agentknock_p50_ms", "agentknock_p99_ms", "agentknock_max_ms",
		"agentknock_relay_cpu_us_per_exchange",
	}
	// ExchangesHalf are their latencies at half of the throughput.
	ExchangesHalf = LiveKeys{
		LatencyRate: "agentknock_half_load_exchanges_per_s", P50: "agentknock_half_p50_ms", P99: "agentknock_half_p99_ms", Most: "agentknock_half_max_ms",
	}
	// Wave are the latencies when many idle connections send at the same moment.
	Wave = LiveKeys{P50: "wave_p50_ms", P99: "wave_p99_ms", Most: "wave_max_ms"}

	AuthPlain   = AuthKeys{"auth_per_s", "auth_relay_cpu_us"}
	AuthTLS     = AuthKeys{"auth_tls_per_s", "auth_tls_relay_cpu_us"}
	AuthResumed = AuthKeys{"auth_resumed_per_s", "auth_resumed_relay_cpu_us"}
	IdlePlain   = IdleKeys{"idle_bytes_plain", "idle_anonymous_bytes_plain"}
	IdleTLS     = IdleKeys{"idle_bytes_tls", "idle_anonymous_bytes_tls"}

	AelosSmall = AelosKeys{"aelos_snapshots_per_s_1k", "aelos_relay_cpu_us_per_copy_1k"}
	AelosLarge = AelosKeys{"aelos_snapshots_per_s_32k", "aelos_relay_cpu_us_per_copy_32k"}
	AelosFleet = FleetKeys{
		"aelos_p50_ms_1000_boats", "aelos_p99_ms_1000_boats", "aelos_max_ms_1000_boats", "aelos_relay_cpu_percent_1000_boats",
	}
)

// Keys of stored messages.
const (
	StoredRate    Key = "stored_msgs_per_s"
	StoredCPU     Key = "stored_relay_cpu_us_per_msg"
	DrainRate     Key = "drain_msgs_per_s"
	DrainMessages Key = "drain_msgs"
	DrainCPU      Key = "drain_relay_cpu_us_per_msg"
)

// Keys of pipes: MiB per second through one, through a bare TLS proxy, and through many.
const (
	PipeRate  Key = "pipe_mib_per_s"
	PipeCPU   Key = "pipe_relay_cpu_us_per_mib"
	ProxyRate Key = "pipe_bare_proxy_mib_per_s"
	PipesRate Key = "pipe_mib_per_s_200"
	PipeAlone Key = "pipe_others_alone_p99_ms" // of the same messages, before the pipes
)

// PipeOthers are live messages beside many busy pipes.
var PipeOthers = struct{ P50, P99, Most Key }{"pipe_others_p50_ms", "pipe_others_p99_ms", "pipe_others_max_ms"}

// These keys name the start-up results: after kill -9, and after a clean shutdown with many
// namespaces.
const (
	RestartTime Key = "restart_first_auth_ms"
	RestartCPU  Key = "restart_relay_cpu_ms"
	ScaleStart  Key = "scale_start_ms"
	ScaleMemory Key = "scale_anonymous_bytes"
)

// ScaleKeys are a time with few namespaces, the same with many, and their ratio.
type ScaleKeys struct{ Few, Many, Ratio Key }

func scaleKeys(what Key) ScaleKeys {
	return ScaleKeys{"scale_" + what + "_us_few", "scale_" + what + "_us_many", "scale_" + what + "_ratio"}
}

// The keys of the operations that are compared between few and many namespaces.
var (
	ScaleConnect = scaleKeys("connect")
	ScaleStore   = scaleKeys("store")
	ScaleRush    = scaleKeys("rush_relay_cpu") // connect, store and leave, many at a time
	ScaleSweep   = scaleKeys("sweep")          // checking a namespace for expiry, and keeping it
	ScaleExpiry  = scaleKeys("expiry")         // deleting an expired namespace
	ScaleUpkeep  = scaleKeys("upkeep")         // the rest of the relay's once-a-minute maintenance
)

// Goal is what we want a number to be.
type Goal struct {
	Value float64
	// Most says that the number should not be more than Value; otherwise not
	// less.
	Most bool
}

// Met reports whether a number is as it should be.
func (g Goal) Met(v float64) bool {
	if g.Most {
		return v <= g.Value
	}
	return v >= g.Value
}

// Goals are for two processors with the load generator beside the relay. Stored messages, Agentknock and
// authentication have none, because a much lower cost needs another storage engine: see docs/development/architecture.md.
var Goals = map[Key]Goal{
	LiveFew.Rate:       {50_000, false},
	LiveFew.CPU:        {12, true},
	LiveFew.P99:        {6, true},
	LiveMany.CPU:       {14, true},
	LiveMany.P99:       {10, true},
	AelosSmall.CPU:     {5, true},
	AelosLarge.CPU:     {30, true},
	PipeOthers.P99:     {50, true},
	IdlePlain.Resident: {4_000, true},
	IdleTLS.Resident:   {10_500, true},
	Wave.Most:          {100, true},
	RestartTime:        {2_000, true},
	ScaleConnect.Ratio: {1.3, true},
	ScaleStore.Ratio:   {1.3, true},
	ScaleSweep.Ratio:   {1.3, true},
	ScaleExpiry.Ratio:  {1.3, true},
}

// cpuPer notes what the relay spent on each of n things, where that is known.
func (r Report) cpuPer(k Key, l lap, n uint64) {
	if l.cpu > 0 && n > 0 {
		r[k] = float64(l.cpu.Microseconds()) / float64(n)
	}
}

// latency notes how long things took.
func (r Report) latency(p50, p99, most Key, h *histogram) {
	r[p50] = milliseconds(h.quantile(0.5))
	r[p99] = milliseconds(h.quantile(0.99))
	r[most] = milliseconds(h.most)
}

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
