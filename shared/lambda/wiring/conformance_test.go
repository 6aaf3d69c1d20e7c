//go:build aws || !race

package wiring_test

import (
	"crypto/tls"
	"net/http"
	"testing"

	"blindpost/internal/test/skald/conformance"
	"blindpost/shared/gateway/apigw"
)

// This runs the Skald conformance suite against the functions. The front carries binary messages,
// and otherwise behaves like API Gateway.
func TestConformance(t *testing.T) {
	conformance.Run(t, func(t *testing.T, o conformance.Settings) conformance.Target {
		h := open(t, true, false, o.Environment()...)
		return conformance.Target{
			URL:        h.URL() + "/v1/ws",
			TLS:        h.resumingTLS(),
			MaxMessage: apigw.MaxMessage / 4 * 3,
			MaxIdle:    100,
			NoHTTP:     true,
			NoPipes:    true,
			Skip: longScenarios("Section6_3_SleepingAndWaking", "Hostile_SilentNetworkLosesNothing", "FieldNotes_OrderOnConnect", "Section5_LongList",
				"Property6_TokenOpensOnce", "Property4_ReplacementIsNoNews", "Property5_RevokedIsSilent", "Hostile_GarbageDoesNotDisturbOthers",
				"Property2_OrderWhileTheAgentReconnects", "Property2_OrderWhileAPhoneReconnects"),
			Lacks: append(conformance.PipeScenarios(),
				// There are no pings.
				"Section8_PingsAndIdleTimeout", "Section8_SilentNetworkIsNoticed",
				// API Gateway limits a message to 128 KiB of base64.
				"Section5_TooManyKeys", "Section10_LiveSizeBeforeAuth", "Section10_MuchBeforeAuth", "Section10_LiveFrame",
				"Section10_NoStoredMessageOfLiveSize", "Hostile_StalledReaderBlocksNoOther",
				// All peers come from one address, and there are no health checks.
				"Section10_ConnectionsPerIPAreEachTheirOwn", "FieldNotes_Healthz",
				// There is nothing to restart.
				"Restart_StateIsKept", "Property1_KillWhileTheRecipientIsAway", "Property1_KillWhileTheRecipientReads", "Property1_KillDuringPairing",
				"Property5_KillDuringALongList", "Repaired_Kill",
			),
			// The clean-up of one connection and the admission of the next run in
			// different processes.
			RepeatsPresence: true,
			Pushes: func() []conformance.Push {
				var out []conformance.Push
				for _, p := range h.SNS.Pushes() {
					out = append(out, conformance.Push{Token: p.Token, Android: p.Android, Payload: p.Payload})
				}
				return out
			},
			Log: h.log.Bytes,
		}
	})
}

// resumingTLS lets the peers resume their sessions. The emulator's RSA signatures would take a quarter of a suite's time.
func (h *stack) resumingTLS() *tls.Config {
	config := h.Client().Transport.(*http.Transport).TLSClientConfig.Clone()
	config.ClientSessionCache = tls.NewLRUClientSessionCache(0)
	return config
}
