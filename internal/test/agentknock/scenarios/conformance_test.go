package scenarios

import (
	"bytes"
	"context"
	"sync"
	"testing"

	"blindpost/internal/test/agentknock/conformance"
	"blindpost/internal/test/rig"
	"blindpost/shared/push"
	"blindpost/shared/standalone"
)

// The conformance suite of the Agentknock dialect against a relay in this process.
func TestAgentknockConformance(t *testing.T) {
	conformance.Run(t, openAgentknock)
}

// standaloneTarget describes r, and the capabilities of our own WebSocket server, to the suite.
func standaloneTarget(r *rig.Relay) conformance.Target {
	return conformance.Target{
		URL:           "wss://" + r.Address,
		TLS:           r.TLS(),
		Log:           r.Log.Bytes,
		Stored:        r.Stored,
		Restart:       r.Restart,
		CloseCodes:    true,
		RefusalBodies: true,
		BinaryFrames:  true,
		KnowsMethods:  true,
	}
}

func openAgentknock(t *testing.T, o conformance.Settings) conformance.Target {
	pushes := &pushRecorder{}
	target := standaloneTarget(rig.InProcess(t, standalone.Config{Limits: agentknockLimits(o), Pusher: pushes}))
	target.Lacks = []string{
		"Kill_AckMeansStored", "Kill_InTheMiddleOfABurst", "Kill_WhatHTTPHasAnsweredHolds", "Kill_PeersAtWork",
	}
	target.Pushes = pushes.all
	return target
}

// agentknockLimits are the defaults, where o does not say otherwise.
func agentknockLimits(o conformance.Settings) standalone.Limits {
	l := rig.OpenLimits()
	set(&l.Relay.ConnectionsPerIP, int64(o.ConnectionsPerIP))
	a := &l.Agentknock
	set(&a.ConnectionsPerMinute, int64(o.Connections))
	set(&a.FramesPerMinute, int64(o.FramesPerMinute))
	set(&a.ClientExchangesPerMinute, int64(o.NewExchanges))
	set(&a.ClientOpenExchanges, int64(o.OpenExchanges))
	set(&l.Relay.WakeInterval, o.WakeInterval)
	// The per-device limits must not be lower than the per-client ones.
	a.DeviceExchangesPerMinute = max(a.DeviceExchangesPerMinute, a.ClientExchangesPerMinute)
	a.DeviceOpenExchanges = max(a.DeviceOpenExchanges, a.ClientOpenExchanges)
	return l
}

func set[T comparable](limit *T, to T) {
	var zero T
	if to != zero {
		*limit = to
	}
}

// pushRecorder is a provider that keeps what it is given.
type pushRecorder struct {
	mu     sync.Mutex
	pushes []conformance.Push
}

var _ push.Sender = (*pushRecorder)(nil)

func (b *pushRecorder) Send(_ context.Context, n push.Notification) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pushes = append(b.pushes, conformance.Push{
		Token: n.Token, Android: n.Platform == push.Android, Payload: bytes.Clone(n.Payload),
	})
	return nil
}

func (b *pushRecorder) all() []conformance.Push {
	b.mu.Lock()
	defer b.mu.Unlock()
	return append([]conformance.Push(nil), b.pushes...)
}
