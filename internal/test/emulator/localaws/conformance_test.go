//go:build aws

package localaws_test

import (
	"fmt"
	"strings"
	"testing"

	"blindpost/internal/test/emulator/localaws"
	"blindpost/internal/test/skald/conformance"
)

// The conformance suite of the Skald dialect through the compiled functions: with frames
// that go straight to the function, and with frames that wait in the ingress queue.
func TestConformance(t *testing.T) {
	conformance.Run(t, func(t *testing.T, o conformance.Settings) conformance.Target { return target(t, o, false) })
}

func TestConformanceIngress(t *testing.T) {
	conformance.Run(t, func(t *testing.T, o conformance.Settings) conformance.Target { return target(t, o, true) })
}

// maxQueued is the largest frame in bytes that the suites send through the queue. As base64
// and with its event it fits into 256 KiB, well within the 1 MiB that SQS takes.
const maxQueued = 190_000

// target starts the functions and their WebSocket server with the settings o, and describes them to
// the suite.
func target(t *testing.T, o conformance.Settings, ingress bool) conformance.Target {
	var args []string
	flag := func(name string, v any, given bool) {
		if given {
			args = append(args, "--"+name, fmt.Sprint(v))
		}
	}
	flag("ping-interval", o.PingInterval, o.PingInterval != 0)
	flag("idle-timeout", o.IdleTimeout, o.IdleTimeout != 0)
	flag("max-frame", o.MaxFrame, o.MaxFrame != 0)
	flag("max-live-frame", o.MaxLiveFrame, o.MaxLiveFrame != 0)
	stack := localaws.Options{Env: o.Environment()}
	if strings.HasSuffix(t.Name(), "/Section10_MessagesPerConnection") {
		// The scenario needs an exact rate limit, which holds only while one process handles all
		// frames. TestShortcut_RateLimit in shared/relay/core covers a change of process.
		stack.Processes = 1
	}
	f := open(t, plan{ingress: ingress, args: args, stack: stack})
	c := conformance.Target{
		URL: f.url(), TLS: f.TLS(),
		Pings: true, CloseCodes: true, OwnAddresses: true,
		MaxIdle: 100,
		Lacks:   []string{conformance.NoPipeScenario},
		// Handlers of one member run in several processes.
		RepeatsPresence: true,
		Pushes: func() []conformance.Push {
			var out []conformance.Push
			for _, p := range f.Pushes() {
				out = append(out, conformance.Push{Token: p.Token, Android: p.Android, Payload: p.Payload})
			}
			return out
		},
		Log: f.Log.Bytes,
	}
	if ingress {
		c.MaxMessage = maxQueued
		c.Lacks = append(c.Lacks,
			"Section5_TooManyKeys", "Section10_LiveSizeBeforeAuth", "Section10_MuchBeforeAuth", "Section10_LiveFrame",
			"Section10_NoStoredMessageOfLiveSize", "Hostile_StalledReaderBlocksNoOther")
	}
	c.Restart = f.Restart
	c.Kill = f.Kill
	return c
}
