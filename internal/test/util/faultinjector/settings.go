package faultinjector

import (
	"fmt"

	"blindpost/internal/test/history"
)

// Settings returns the relay's settings for a plan. Most rate limits are off, because the checkers do not model them.
func Settings(p history.Plan) map[string]string {
	all := map[string]string{
		"admission":   "open",
		"mailbox-cap": fmt.Sprint(p.Cap), "message-ttl": p.TTL.String(), "aelos-max-viewers": fmt.Sprint(history.Seats),
		"behind-proxy": "127.0.0.0/8", "trail": "0", "connections-per-ip": "0", "namespace-ttl": p.Idle.String(), "paired-namespace-ttl": p.Idle.String(),
		"control-frames-per-minute": fmt.Sprint(p.Rate), "agentknock-device-open-exchanges": fmt.Sprint(p.Open),
	}
	for _, rate := range []string{
		"messages", "agentknock-client-exchanges", "agentknock-device-exchanges", "agentknock-connections",
		"aelos-commands", "aelos-handshakes", "aelos-viewer-frames",
	} {
		all[rate+"-per-minute"] = "0"
	}
	return all
}

// BatchSize returns how many stored messages the relay sends before it pauses, and how many operations one transaction
// of Skald's Authorize has. A test plan with a Theme gets 3, so that even a few phones and messages need several
// batches.
func BatchSize(p history.Plan) int {
	if p.Theme == "" {
		return 0 // the default
	}
	return 3
}
