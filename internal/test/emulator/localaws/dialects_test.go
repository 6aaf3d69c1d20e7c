//go:build aws

package localaws_test

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	aelosconformance "blindpost/internal/test/aelos/conformance"
	agentknock "blindpost/internal/test/agentknock/conformance"
	"blindpost/internal/test/emulator/localaws"
	"blindpost/shared/dialect/aelos"
)

const aelosSecret = "what-the-relay-and-the-minter-of-tokens-share-and-nobody-else"

// The Aelos conformance suite runs against the compiled functions. The front that holds the WebSockets
// is `blindpost serve --lambda`, because API Gateway cannot carry Aelos's binary frames.
func TestConformanceAelos(t *testing.T) {
	aelosconformance.Run(t, func(t *testing.T, o aelosconformance.Settings) aelosconformance.Target {
		secret := filepath.Join(t.TempDir(), "aelos-secret")
		if err := os.WriteFile(secret, []byte(aelosSecret), 0o600); err != nil {
			t.Fatal(err)
		}
		env := append(o.Environment(), "BLINDPOST_AELOS_SECRET_FILE="+secret, "BLINDPOST_AELOS_CLOCK_LEEWAY=0s")
		// Through the functions, a flood takes longer than the usual write timeout.
		args := []string{"--write-timeout", max(o.WriteTimeout, time.Minute).String()}
		if o.PingInterval != 0 {
			args = append(args, "--ping-interval", o.PingInterval.String())
		}
		if o.IdleTimeout != 0 {
			args = append(args, "--idle-timeout", o.IdleTimeout.String())
		}
		f := open(t, plan{args: args, stack: localaws.Options{Env: env}})
		c := aelosconformance.Target{
			URL: "wss://" + f.Address + aelos.Path, TLS: f.TLS(), Secret: []byte(aelosSecret),
			Pings: true, CloseCodes: true, Droppable: true,
			Lacks: []string{"Vanish_AnEndThatIsNeverTold", "Kill_EverybodyComesBack"},
			// Handlers of one boat run in several processes.
			Repeats: true,
			Log:     f.Log.Bytes,
		}
		// Kill is not set, because those scenarios need the relay itself to die. When only the
		// front dies, the functions notice at their next post to each connection.
		c.Restart = f.Restart
		return c
	})
}

// The conformance suite of the Agentknock dialect: WebSockets, and endpoints that are
// plain HTTP, at one address.
func TestConformanceAgentknock(t *testing.T) {
	agentknock.Run(t, func(t *testing.T, o agentknock.Settings) agentknock.Target {
		p, stack := direct(t, localaws.Options{Env: o.Environment()}) // SNS takes no installation ids
		p.google.AnyFID = true
		f := open(t, plan{stack: stack})
		var (
			mu     sync.Mutex
			pushes []agentknock.Push // so far
		)
		c := agentknock.Target{
			URL: "wss://" + f.Address, TLS: f.TLS(),
			CloseCodes: true, RefusalBodies: true, BinaryFrames: true, KnowsMethods: true, Processes: true,
			Lacks: []string{
				"DeviceCredentials_OnlyAHashIsStored", // there are no files
			},
			Pushes: func() []agentknock.Push {
				mu.Lock()
				defer mu.Unlock()
				for _, s := range p.google.Sent() {
					if s.Status == http.StatusOK {
						pushes = append(pushes, agentknock.Push{Token: s.Target, Android: true, Payload: s.Body})
					}
				}
				return slices.Clone(pushes)
			},
			Log: f.Log.Bytes,
		}
		c.Restart = f.Restart
		c.Kill = f.Kill
		return c
	})
}
