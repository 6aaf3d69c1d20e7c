//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"testing"
	"time"

	"blindpost/internal/bench"
	"blindpost/internal/test/harness"
	"blindpost/shared/base/backoff"
)

// sizes is the load configuration, which is the same for all servers.
var sizes = func() bench.Config {
	c := bench.Short()
	// The relay returns memory only after some calm seconds.
	c.Measure = time.Second
	c.Patience = 5 * time.Second
	return c
}()

const (
	// mailboxCap is how many messages may wait for one recipient.
	mailboxCap = "200"
	// storedPerSender stays below mailboxCap, so that every message can be read back.
	storedPerSender = 24
	// slowPerSender takes JetStream some seconds on a slow disk.
	slowPerSender = 6
)

// release names Blindpost's newest release among the peers.
const release = "release"

// comparisons lists the benchmarks that compare Blindpost with other programs, its peers. binary is
// the path of the current build, and released that of the newest release's build.
func comparisons(binary, released string) []comparison {
	// of measures both binaries in the same way, and the peers.
	of := func(name string, rows []row, measure func(command) measurement, peers ...contender) comparison {
		return comparison{name: name, rows: rows, ours: measure(relay(binary)), peers: append(peers, contender{release, measure(relay(released))})}
	}
	ofPart := func(name, text string, key bench.Key, peers ...contender) comparison {
		return of(name, []row{{key, text}}, func(c command) measurement { return part(c, name) }, peers...)
	}
	live := func(name, text string, pairs int, keys bench.LiveKeys, more ...contender) comparison {
		on := func(c command, b *bench.Broker) measurement {
			return against(c, func(ctx context.Context, s *server) (bench.Report, error) {
				return bench.Live(ctx, sizes, s, b, pairs, keys)
			})
		}
		return of(name, []row{{keys.CPU, text}}, func(c command) measurement { return on(c, nil) }, append([]contender{
			{"nats-server", on(natsServer(false), nats)}, {"Centrifugo", on(centrifugoServer, centrifugo)},
		}, more...)...)
	}
	stored := func(name, text string, via provider) comparison {
		rows := []row{{bench.StoredRate, "durable, " + text + ", messages/s"}, {bench.StoredCPU, "durable, " + text + ", CPU us"}}
		return of(name, rows, func(c command) measurement { return pushing(c, via, storedPerSender) },
			contender{"JetStream", durable(natsServer(true), jetStream, storedPerSender)})
	}
	auth := func(name, text string, keys bench.AuthKeys) comparison {
		return ofPart(name, text, keys.CPU, contender{"bare Go", part(bare("auth"), name)})
	}
	idle := func(name, text string, plain bool, key bench.Key) comparison {
		return ofPart(name, text, key, contender{"mosquitto", mosquitto.idle(plain, key)}, contender{"bare Go", forwarder.idle(plain, key)})
	}
	return append(userComparisons(binary, released),
		live("live-few", "live, 64 pairs, 64 in flight, CPU us", sizes.FewPairs, bench.LiveFew,
			contender{"bare Go", bareTraffic("forward", bench.LiveFew.CPU, sizes.FewPairs, stream)}),
		live("live-many", "live, 1,000 pairs, 4 in flight, CPU us", sizes.ManyPairs, bench.LiveMany),
		stored("stored-fast", "APNs", throughAPNs),
		stored("stored-web", "Web Push", throughWebPush),
		comparison{
			name: "stored-slow", rows: []row{{bench.StoredRate, slowDiskRow}},
			ours:  pushing(onSlowDisk(relay(binary)), throughAPNs, slowPerSender),
			peers: []contender{{"JetStream", durable(onSlowDisk(natsServer(true)), jetStream, slowPerSender)}},
		},
		auth("auth-plain", "authentication, plain, CPU us", bench.AuthPlain),
		auth("auth-tls", "authentication, TLS, CPU us", bench.AuthTLS),
		auth("auth-resumed", "authentication, TLS resumed, CPU us", bench.AuthResumed),
		ofPart("exchanges", "Agentknock exchange, CPU us", bench.Exchanges.CPU,
			contender{"bare Go", bareTraffic("keep", bench.Exchanges.CPU, sizes.Askers, exchanges)}),
		idle("idle-tls", "idle connection, TLS, resident bytes", false, bench.IdleTLS.Resident),
		idle("idle-plain", "idle connection, plain, resident bytes", true, bench.IdlePlain.Resident),
	)
}

const slowDiskRow = "durable, fsync of 2 ms, messages/s"

// goal returns the target range for the ratio of Blindpost's figure to the peer's, or false if there
// is none.
func (l line) goal() (least, most float64, ok bool) {
	most, ok = map[[2]string]float64{
		{string(startCPU), "ntfy"}: 0.5, {string(hookCPU), "version"}: 1.2,
		{string(askToPush), "none open"}: 1.5, {string(appStart), "none unread"}: 1.5,
	}[[2]string{string(l.key), l.peer}]
	switch {
	case ok:
		return 0, most, true
	case l.text == slowDiskRow:
		return 10, math.Inf(1), true
	case l.key == bench.StoredRate:
		return 0.9, math.Inf(1), l.peer == release
	}
	return 0, 1.1, l.peer == release
}

func durable(c command, b *bench.Broker, perSender int) measurement {
	return against(c, func(ctx context.Context, s *server) (bench.Report, error) {
		return bench.Durable(ctx, sizes, s, b, perSender)
	})
}

// provider is the kind of push service with which the phones are registered.
type provider int

const (
	throughAPNs provider = iota
	throughWebPush
)

// pushing is the durable load on a relay that sends its pushes to a mock.
func pushing(relay command, via provider, perSender int) measurement {
	return func(ctx context.Context, p workspace) (bench.Report, error) {
		service, err := p.newPushService()
		if err != nil {
			return nil, err
		}
		defer service.Close()
		return against(service.receives(relay), func(ctx context.Context, s *server) (bench.Report, error) {
			if via == throughWebPush {
				subscribe := func(t testing.TB) { s.target.Subscription = harness.Subscription(t, service.URL+"/push/phone") }
				if err := harness.Try(ctx, subscribe); err != nil {
					return nil, err
				}
			}
			return bench.Durable(ctx, sizes, pusher{s, service}, nil, perSender)
		})(ctx, p)
	}
}

type pusher struct {
	*server
	service *pushService
}

// AwaitPushes implements [bench.Pusher].
func (p pusher) AwaitPushes(ctx context.Context, count int) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for p.service.count.Load() < int64(count) {
		if err := backoff.Sleep(ctx, 10*time.Millisecond); err != nil {
			return fmt.Errorf("only %d of %d pushes have come: %w", p.service.count.Load(), count, err)
		}
	}
	return nil
}

// onSlowDisk delays each fsync of a server by 2 ms, as the disk of a small server does. No other system call is traced,
// and with -D the server stays the process that was started.
func onSlowDisk(c command) command {
	return func(p workspace, port string) ([]string, error) {
		args, err := c(p, port)
		if err != nil {
			return nil, err
		}
		args[0], err = exec.LookPath(args[0]) // strace gets no PATH
		return append([]string{
			"strace", "-D", "-f", "--seccomp-bpf", "-o", os.DevNull, "-e", "trace=fsync,fdatasync", "-e", "inject=fsync,fdatasync:delay_exit=2000",
		}, args...), err
	}
}

// against starts a server with TLS for one load.
func against(c command, load func(context.Context, *server) (bench.Report, error)) measurement {
	return func(ctx context.Context, p workspace) (bench.Report, error) {
		s, err := p.start(ctx, c, false)
		if err != nil {
			return nil, err
		}
		r, err := load(ctx, s)
		return r, errors.Join(err, s.Stop())
	}
}

// part runs a part of `blindpost bench` against a server.
func part(c command, name string) measurement {
	return func(ctx context.Context, p workspace) (bench.Report, error) {
		cfg := sizes
		cfg.Only = []string{name}
		return bench.Run(ctx, cfg, func(ctx context.Context, plain bool, _ string) (bench.Relay, error) {
			return p.start(ctx, c, plain)
		})
	}
}

// relay is Blindpost without the limits that these loads would meet.
func relay(binary string) command {
	return func(p workspace, port string) ([]string, error) {
		args := []string{
			binary, "serve", "--listen", "127.0.0.1:" + port, "--metrics-listen", "off", "--data-dir", p.dir,
			"--log-level", "warn", "--mailbox-cap", mailboxCap, "--admission", "open",
		}
		for _, limit := range []string{
			"connections-per-ip", "connections-per-site", "sockets-per-ip", "handshakes-per-ip", "messages-per-minute",
			"control-frames-per-minute", "agentknock-frames-per-minute", "agentknock-connections-per-minute",
		} {
			args = append(args, "--"+limit, "0")
		}
		for _, limit := range []string{"exchanges-per-minute", "open-exchanges", "stored-bytes"} {
			args = append(args, "--agentknock-client-"+limit, "0", "--agentknock-device-"+limit, "0")
		}
		if p.pem == "" {
			args = append(args, "--behind-proxy", "127.0.0.1/32")
		}
		return args, nil
	}
}
