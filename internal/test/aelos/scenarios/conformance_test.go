package scenarios

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"blindpost/internal/test/aelos/conformance"
	"blindpost/internal/test/rig"
	"blindpost/shared/dialect/aelos"
	"blindpost/shared/standalone"
)

// aelosSecret signs the admission tokens of the tests.
const aelosSecret = "what-the-relay-and-the-minter-of-tokens-share-and-nobody-else"

// The conformance suite of the Aelos dialect against a relay in this process.
func TestAelosConformance(t *testing.T) {
	conformance.Run(t, openAelosInProcess)
}

// The same suite runs against the compiled binary, which adds the scenario that kills the relay.
func TestAelosConformanceBinary(t *testing.T) {
	if testing.Short() {
		t.Skip("builds the binary")
	}
	binary := rig.Build(t)
	conformance.Run(t, func(t *testing.T, o conformance.Settings) conformance.Target {
		return openAelosBinary(t, binary, o)
	})
}

// standaloneTarget describes r, and the capabilities of our own WebSocket server, to the suite.
func standaloneTarget(r *rig.Relay) conformance.Target {
	return conformance.Target{
		URL:        "wss://" + r.Address + aelos.Path,
		TLS:        r.TLS(),
		Log:        r.Log.Bytes,
		Restart:    r.Restart,
		Secret:     []byte(aelosSecret),
		Pings:      true,
		CloseCodes: true,
		Droppable:  true,
	}
}

// aelosLimits returns the default limits with o applied. Token expiry gets no leeway, because the
// tests and the relay share one clock.
func aelosLimits(o conformance.Settings) standalone.Limits {
	l := rig.OpenLimits()
	l.Aelos.Leeway = 0
	if o.PingInterval != 0 {
		l.Aelos.PingEvery = o.PingInterval
		l.Aelos.IdleAfter = o.IdleTimeout
	}
	if o.Plenty {
		l.Relay.ConnectionsPerIP = 0
		l.Aelos.BoatFrames = 0
		l.Aelos.ViewerFrames = 0
		l.Aelos.Commands = 0
		l.Aelos.CommandBytes = 0
		l.Aelos.Handshakes = 0
	}
	return l
}

func openAelosInProcess(t *testing.T, o conformance.Settings) conformance.Target {
	cfg := standalone.Config{
		Limits: aelosLimits(o),
		Aelos: standalone.Aelos{
			Secrets: func(context.Context) ([]string, error) { return []string{aelosSecret}, nil },
		},
	}
	cfg.Transport.WriteTimeout = o.WriteTimeout
	target := standaloneTarget(rig.InProcess(t, cfg))
	target.Lacks = []string{"Vanish_AnEndThatIsNeverTold", "Kill_EverybodyComesBack"}
	return target
}

// openAelosBinary runs `blindpost serve`.
func openAelosBinary(t *testing.T, binary string, o conformance.Settings) conformance.Target {
	secretFile := filepath.Join(t.TempDir(), "aelos-secret")
	if err := os.WriteFile(secretFile, []byte(aelosSecret), 0o600); err != nil {
		t.Fatal(err)
	}
	l := aelosLimits(o)
	flags := []string{
		"--aelos-secret-file", secretFile,
		"--aelos-clock-leeway", l.Aelos.Leeway.String(),
		"--connections-per-ip", fmt.Sprint(l.Relay.ConnectionsPerIP),
		"--aelos-boat-frames-per-minute", fmt.Sprint(l.Aelos.BoatFrames),
		"--aelos-viewer-frames-per-minute", fmt.Sprint(l.Aelos.ViewerFrames),
		"--aelos-commands-per-minute", fmt.Sprint(l.Aelos.Commands),
		"--aelos-command-bytes-per-minute", fmt.Sprint(l.Aelos.CommandBytes),
		"--aelos-handshakes-per-minute", fmt.Sprint(l.Aelos.Handshakes),
	}
	if o.PingInterval != 0 {
		flags = append(flags, "--aelos-ping-interval", o.PingInterval.String(), "--aelos-idle-timeout", o.IdleTimeout.String())
	}
	if o.WriteTimeout != 0 {
		flags = append(flags, "--write-timeout", o.WriteTimeout.String())
	}
	r := rig.Binary(t, binary, flags...)
	target := standaloneTarget(r)
	target.Lacks = []string{"Vanish_AnEndThatIsNeverTold"}
	target.Kill = r.Kill
	return target
}
