package history

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"
)

// This file checks that a push is as durable as its message. Once the faults have stopped, each accepted message for a
// sleeping phone must have been pushed, fetched, or dropped by a named rule. The providers never refuse for good, so no
// sender is told of a failure instead.

// pushLog is a Relay that keeps its pushes.
type pushLog interface {
	// PushesTo returns the payloads of all pushes to a token, oldest first.
	PushesTo(token string) []string
}

func (h *History) pushesTo(token string) []string {
	if log, ok := h.relay.(pushLog); ok {
		return log.PushesTo(token)
	}
	return nil
}

// pushingWorkload is the workload of a protocol that has pushes.
type pushingWorkload interface {
	// missingPush describes a message that is owed a push, or returns "".
	missingPush() string
}

func (h *History) missingPush() string {
	w, hasPushes := h.workload.(pushingWorkload)
	_, logs := h.relay.(pushLog)
	if !hasPushes || !logs || h.House == Process { // a Process has no provider
		return ""
	}
	return w.missingPush()
}

// sleepUntilRung keeps a phone offline until the faults have stopped and it has got its pushes. A phone that woke by
// itself would fetch its messages, and so hide that a push is missing.
func (h *History) sleepUntilRung(p *peer) {
	h.sleepers = append(h.sleepers, p)
	p.sleep()
}

func (h *History) wakeSleepers() {
	for _, p := range h.sleepers {
		p.wake()
	}
}

func pushToken(member int) string { return fmt.Sprint("push", member) }

func (n *namespace) missingPush() string {
	for _, l := range n.letters {
		forSleepingPhone := l.to != 0 && n.apps[l.to].asleep > 0
		lasts := !l.live && n.h.TTL == week
		if forSleepingPhone && lasts && n.owed(l) && !n.pushed(l) {
			return fmt.Sprintf("%v was accepted and has not been pushed", l)
		}
	}
	return ""
}

// pushed reports whether a push stands for l. A push with content has the nonce of its letter, and a wake stands for all
// letters. The push of another letter does so too if the phone may have seemed connected, or the binary has crashed.
func (n *namespace) pushed(l *letter) bool {
	since := n.h.pushesTo(pushToken(l.to))[l.earlierPushes:]
	if n.h.House != Cloud || !n.knownOffline(l) {
		return len(since) > 0
	}
	return slices.ContainsFunc(since, func(payload string) bool {
		return strings.Contains(payload, hex.EncodeToString(l.nonce)) || strings.Contains(payload, `"wake"`)
	})
}

// leaveTime is how long a relay without faults takes at most to handle a peer's close.
const leaveTime = 5 * time.Second

// knownOffline reports that the relay had handled the close of each of the recipient's connections before l was sent.
func (n *namespace) knownOffline(l *letter) bool {
	return !slices.ContainsFunc(n.sessions, func(s *session) bool {
		handled := s.bye + leaveTime
		closedCalmly := s.bye != 0 && handled < l.call && !n.h.hadFault(0, handled, faults[Cloud]...)
		return s.me == l.to && s.window == nil && s.verdict != "unauthorized" && !closedCalmly
	})
}

// installationID is the push token of the Agentknock device.
const installationID = "cAbCdEfGhIjKlMnOpQrStU"

func (k *knockWorkload) missingPush() string {
	if k.device.asleep == 0 {
		return ""
	}
	pushes := len(k.h.pushesTo(installationID))
	for _, e := range k.exchanges {
		dropped := e.unwanted || e.client.wanted == "revoked"
		waits := e.acked[request] && !e.handled[request] && !dropped
		if waits && pushes == e.earlierPushes {
			return fmt.Sprintf("%s (%s) was accepted and has not been pushed", e.who, e.id)
		}
	}
	return ""
}
