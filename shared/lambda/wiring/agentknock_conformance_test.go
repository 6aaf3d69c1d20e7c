//go:build aws || !race

package wiring_test

import (
	"net/http"
	"slices"
	"sync"
	"testing"

	"blindpost/internal/test/agentknock/conformance"
	"blindpost/internal/test/emulator/apigwtest"
	"blindpost/shared/gateway/apigw"
)

// This runs the Agentknock conformance suite against the functions. WebSockets go through the API
// Gateway emulator, which has no close codes and no binary messages. The HTTP endpoints go through
// an emulated HTTP API.
func TestAgentknockConformance(t *testing.T) {
	conformance.Run(t, func(t *testing.T, o conformance.Settings) conformance.Target {
		var (
			mu     sync.Mutex
			pushes []conformance.Push // so far
		)
		h := open(t, false, false, append(o.Environment(), fcmDirectly)...)
		// The suite's scripted peers expect one answer to each frame, in order, and repeat none.
		h.SetDispatch(apigwtest.Dispatch{Ordered: true})
		return conformance.Target{
			URL:        h.URL(),
			HTTP:       h.httpAPI().URL,
			TLS:        h.resumingTLS(),
			MaxMessage: apigw.MaxMessage,
			Skip: longScenarios("Race_RevocationAgainstRequests", "Race_CompletionNeverOvertakes", "Race_SameRequestOnManyConnections",
				"Race_TwoDevicesClaimOneAddress", "ClientExchange_ManyAtOnce", "Hostile_GarbageDoesNotDisturbOthers",
				"DeviceClients_Transitions", "DeviceFrame_SetClientState", "DeviceFrame_Malformed", "DeviceConnect_MoreThanItHasRoomFor"),
			Lacks: []string{
				// API Gateway itself answers methods other than POST, and carries only text.
				"ClientUpgrade_426_UpgradeRequired", "DeviceHTTP_405_WrongMethod", "ClientClosure_1008_Binary",
				// API Gateway limits a message to 128 KiB.
				"ClientFrames_LargestFrame", "ClientClosure_1009_TooLarge", "Hostile_StalledDeviceBlocksNoOther",
				// There are no files, and there is nothing to restart.
				"DeviceCredentials_OnlyAHashIsStored",
				"Restart_StateIsKept", "Kill_AckMeansStored", "Kill_InTheMiddleOfABurst", "Kill_WhatHTTPHasAnsweredHolds", "Kill_PeersAtWork",
			},
			Processes:         true,
			RefusalBodies:     true,
			ForbidsOtherPaths: true, // CloudFront does
			Pushes: func() []conformance.Push {
				mu.Lock()
				defer mu.Unlock()
				for _, p := range h.fcm.Sent() {
					if p.Status == http.StatusOK {
						pushes = append(pushes, conformance.Push{Token: p.Target, Android: true, Payload: p.Body})
					}
				}
				return slices.Clone(pushes)
			},
			Log: h.log.Bytes,
		}
	})
}
