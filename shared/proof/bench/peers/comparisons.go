//go:build unix

package main

import (
	"context"
	"errors"
	"time"

	"blindpost/shared/proof/bench"
)

// sizes are the same for all servers.
var sizes = func() bench.Config {
	c := bench.Short()
	c.Measure, c.Patience = time.Second, 5*time.Second // the relay returns memory only after some calm seconds
	return c
}()

const (
	// mailboxCap is how many messages may wait for one recipient.
	mailboxCap = "200"
	// storedPerSender stays below mailboxCap, so that every message can be read back.
	storedPerSender = 24
)

// comparisons are the rows of the table. binary is Blindpost.
func comparisons(binary string) []comparison {
	ours := relay(binary)
	live := func(name, text string, pairs int, keys bench.LiveKeys, more ...contender) comparison {
		on := func(c command, b *bench.Broker) measurement {
			return against(c, func(ctx context.Context, s *server) (bench.Report, error) {
				return bench.Live(ctx, sizes, s, b, pairs, keys)
			})
		}
		return comparison{name, []row{{keys.CPU, text}}, on(ours, nil), append([]contender{
			{"nats-server", on(natsServer(false), nats)}, {"Centrifugo", on(centrifugoServer, centrifugo)},
		}, more...)}
	}
	durable := func(c command, b *bench.Broker) measurement {
		return against(c, func(ctx context.Context, s *server) (bench.Report, error) {
			return bench.Durable(ctx, sizes, s, b, storedPerSender)
		})
	}
	auth := func(name, text string, keys bench.AuthKeys) comparison {
		return comparison{name, []row{{keys.CPU, text}}, part(ours, name), []contender{{"bare Go", part(bare("auth"), name)}}}
	}
	idle := func(name, text string, plain bool, key bench.Key) comparison {
		return comparison{name, []row{{key, text}}, part(ours, name), []contender{
			{"mosquitto", mosquitto.idle(plain, key)}, {"bare Go", forwarder.idle(plain, key)},
		}}
	}
	return []comparison{
		live("live-few", "live, 64 pairs, 64 in flight, CPU us", sizes.FewPairs, bench.LiveFew,
			contender{"bare Go", bareTraffic("forward", bench.LiveFew.CPU, sizes.FewPairs, stream)}),
		live("live-many", "live, 1,000 pairs, 4 in flight, CPU us", sizes.ManyPairs, bench.LiveMany),
		{
			"stored",
			[]row{{bench.StoredRate, "durable, 512 senders, messages/s"}, {bench.StoredCPU, "durable, 512 senders, CPU us"}},
			durable(ours, nil),
			[]contender{{"JetStream", durable(natsServer(true), jetStream)}},
		},
		auth("auth-plain", "authentication, plain, CPU us", bench.AuthPlain),
		auth("auth-tls", "authentication, TLS, CPU us", bench.AuthTLS),
		auth("auth-resumed", "authentication, TLS resumed, CPU us", bench.AuthResumed),
		{
			"exchanges",
			[]row{{bench.Exchanges.CPU, "Agentknock exchange, CPU us"}},
			part(ours, "exchanges"),
			[]contender{{"bare Go", bareTraffic("keep", bench.Exchanges.CPU, sizes.Askers, exchanges)}},
		},
		idle("idle-tls", "idle connection, TLS, resident bytes", false, bench.IdleTLS.Resident),
		idle("idle-plain", "idle connection, plain, resident bytes", true, bench.IdlePlain.Resident),
	}
}

// against starts a server with TLS for one load.
func against(c command, load func(context.Context, *server) (bench.Report, error)) measurement {
	return func(ctx context.Context, p place) (bench.Report, error) {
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
	return func(ctx context.Context, p place) (bench.Report, error) {
		cfg := sizes
		cfg.Only = []string{name}
		return bench.Run(ctx, cfg, func(ctx context.Context, plain bool, _ string) (bench.Relay, error) {
			return p.start(ctx, c, plain)
		})
	}
}

// relay is Blindpost without the limits that these loads would meet.
func relay(binary string) command {
	return func(p place, port string) ([]string, error) {
		args := []string{
			binary, "serve", "--listen", "127.0.0.1:" + port, "--metrics-listen", "off", "--data-dir", p.dir,
			"--log-level", "warn", "--mailbox-cap", mailboxCap,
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
