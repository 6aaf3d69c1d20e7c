package chat

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/shared/client/skald"
)

// event handles what happens to the connection.
func (t *chatLoop) event(ctx context.Context, e skald.Event) {
	switch e := e.(type) {
	case skald.Connected:
		t.connected(ctx)
	case skald.Disconnected:
		t.disconnected(e)
	case skald.PresenceChange:
		// The relay may report a change twice.
		if was, known := t.online[e.Peer]; known && was == e.Online {
			return
		}
		t.notePresence(e.Peer, e.Online)
		if e.Online {
			t.screen.Note("%s is online.", terminal.Capital(t.party.who(e.Peer)))
		} else {
			t.screen.Note("%s is away.", terminal.Capital(t.party.who(e.Peer)))
		}
		t.party.event(ctx, e)
	case skald.PeerOffline:
		if !t.sentLive { // the undelivered message was an automatic one, which is sent again when the peer returns
			t.event(ctx, skald.PresenceChange{Peer: e.Peer})
			return
		}
		t.notePresence(e.Peer, false)
		t.screen.Warn("Not delivered: %s is not online. (Without /live it would wait at the relay.)", t.party.who(e.Peer))
	case skald.Fault:
		t.fault(e.Err)
	case skald.Throttled:
		t.throttle(e)
	case skald.Dropped:
		if errors.Is(e.Err, skald.ErrReplay) {
			return // a relay repeats a message whose acknowledgement was lost
		}
		t.screen.Warn("A message from %s was refused: %s.", t.party.who(e.From), dial.Explain(e.Err))
	case skald.SealedMessage:
		t.screen.Note("Received a message from %s that cannot be decrypted here.", t.party.who(e.From))
	default:
		t.party.event(ctx, e)
	}
}

func (t *chatLoop) connected(ctx context.Context) {
	again := t.everConnected
	t.tried = true
	t.awaitsPermission = false
	t.noAcks = !t.session.Acknowledged()
	t.isConnected = true
	t.everConnected = true
	t.sentWithoutReceipt = false
	t.lastFailure = ""
	if again {
		t.screen.Note("Connected again.")
	} else {
		t.screen.Note("Connected.")
	}
	t.learnPresence(ctx)
	t.party.connected(ctx)
	t.release(ctx)
}

func (t *chatLoop) disconnected(e skald.Disconnected) {
	for t.hasResult() { // while it is still known who was away
		t.settle()
	}
	t.isConnected = false
	t.tried = true
	clear(t.online)
	if e.Final {
		return
	}
	t.awaitsPermission = t.party.refused(e.Err)
	if t.awaitsPermission {
		return
	}
	why := t.party.explain(e.Err)
	switch {
	case e.WasConnected:
		t.screen.Warn("Connection lost: %s. Connecting again …", why)
	case why != t.lastFailure:
		t.screen.Warn("No connection: %s. Retrying.", why)
	}
	t.lastFailure = why
}

// learnPresence asks who is online, for the remarks about peers that are away. The
// chat works without it.
func (t *chatLoop) learnPresence(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, relayTimeout)
	defer cancel()
	online, err := t.session.Presence(ctx)
	if err != nil {
		return
	}
	for _, key := range online {
		t.notePresence(key, true)
	}
}

// maxOnline bounds the members whose presence is remembered. A namespace has fewer; a relay
// that lies could name any number.
const maxOnline = 1000

// notePresence remembers who is online.
func (t *chatLoop) notePresence(key skald.PublicKey, online bool) {
	if _, known := t.online[key]; known || len(t.online) < maxOnline {
		t.online[key] = online
	}
}

func (t *chatLoop) listOnline(ctx context.Context, _ string) {
	ctx, cancel := context.WithTimeout(ctx, relayTimeout)
	defer cancel()
	online, err := t.session.Presence(ctx)
	if err != nil {
		t.screen.Warn("Failed to ask the relay who is online: %s.", dial.Explain(err))
		return
	}
	names := make([]string, 0, len(online))
	clear(t.online)
	for _, key := range online[:min(len(online), maxOnline)] {
		t.notePresence(key, true)
		names = append(names, t.party.who(key))
	}
	t.screen.Print("Online: %s", strings.Join(names, ", "))
}

// received shows a message.
func (t *chatLoop) received(m skald.Message, from, text string) {
	t.show(m, from, terminal.Sanitize(text))
}

// show prints a text that is fit for the terminal.
func (t *chatLoop) show(m skald.Message, from, text string) {
	at := m.Payload.Time().Local()
	stamp := at.Format("15:04")
	if time.Since(at) > 12*time.Hour {
		stamp = at.Format("Jan 2 15:04")
	}
	name := t.screen.Styled(terminal.StyleBold, from)
	if m.Live {
		name += " (live)"
	}
	t.screen.Print("%s %s: %s", stamp, name, text)
}

// shownKey abbreviates a key for display, in groups of four hex digits. It only names the key;
// users verify keys by the fingerprint.
func shownKey(k skald.PublicKey) string {
	return fmt.Sprintf("%x %x %x %x", k[0:2], k[2:4], k[4:6], k[6:8])
}
