//go:build aws || !race

package wiring_test

import (
	"testing"

	"blindpost/internal/test/aelos/conformance"
	"blindpost/internal/test/emulator/apigwtest"
	"blindpost/shared/dialect/aelos"
)

// This runs the Aelos conformance suite against the functions, with API Gateway's limits: payloads
// are base64 in text frames, and there are no close codes and no pings.
func TestAelosConformance(t *testing.T) {
	runAelos(t, false)
}

func runAelos(t *testing.T, binary bool) {
	conformance.Run(t, func(t *testing.T, o conformance.Settings) conformance.Target {
		env := append(o.Environment(), "BLINDPOST_AELOS_SECRET_ARN="+aelosARN, "BLINDPOST_AELOS_CLOCK_LEEWAY=0s")
		h := open(t, binary, false, env...)
		// The suite expects one answer to each frame, in order, and Aelos has no way to repeat one.
		h.SetDispatch(apigwtest.Dispatch{Ordered: true})
		return conformance.Target{
			URL:    h.URL() + aelos.Path,
			TLS:    h.resumingTLS(),
			Secret: []byte(aelosSecret),
			Base64: !binary,
			Skip:   longScenarios("Neighbours_NeverMix", "Neighbours_IDsThatLookAlike", "Section3_TagsAreRandom"),
			Lacks: []string{
				// There are no pings.
				"Section2_LivenessSweep", "Vanish_AViewerWithoutAFIN", "Vanish_ABoatWithoutAFIN", "Vanish_TheLastViewerFreesItsPlace",
				// API Gateway does not drop snapshots for a slow reader.
				"Section4_SlowViewerLosesSnapshots", "Section4_SlowBoatLosesNoCommandInSilence",
				// There is nothing to restart.
				"Restart_EverybodyComesBack", "Kill_EverybodyComesBack",
			},
			// The clean-up of one connection and the admission of the next run in
			// different processes.
			Repeats: true,
			Mute:    func() { h.dropDisconnects.Store(true) },
			Log:     h.log.Bytes,
		}
	})
}
