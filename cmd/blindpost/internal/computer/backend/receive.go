package backend

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"sync"

	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/internal/util/rawjson"
	"blindpost/shared/client/skald"
)

// maxDepth bounds the nesting of a body. A program cannot acknowledge a message that its JSON parser refuses, so that
// message would stop it at every start. Python's parser gives up at about 1,000 levels.
const maxDepth = 500

type messageEvent struct {
	Type  string          `json:"type"`
	Phone skald.PublicKey `json:"phone"`
	ID    string          `json:"id"`
	TS    int64           `json:"ts"`
	Kind  skald.Kind      `json:"kind"`
	Body  json.RawMessage `json:"body"`
	Live  bool            `json:"live"`

	// handled is closed to let the library's handler return.
	handled chan struct{}
}

type pairingEvent struct {
	Type string `json:"type"`
	phoneStatus
}

type connectedEvent struct {
	Type   string            `json:"type"`
	Online []skald.PublicKey `json:"online"`
}

type disconnectedEvent struct {
	Type string `json:"type"`
	Text string `json:"text"`
}

type presenceEvent struct {
	Type   string          `json:"type"`
	Phone  skald.PublicKey `json:"phone"`
	Online bool            `json:"online"`
}

type pushEvent struct {
	Type    string            `json:"type"`
	Phone   skald.PublicKey   `json:"phone"`
	Outcome skald.PushOutcome `json:"outcome"`
	Text    string            `json:"text"`
}

type warningEvent struct {
	Type   string `json:"type"`
	Reason string `json:"reason"`
	Text   string `json:"text"`
}

func warning(reason, text string) warningEvent {
	return warningEvent{Type: "warning", Reason: reason, Text: text}
}

// onEvent is the library's handler.
func (s *server) onEvent(ctx context.Context, e skald.Event) {
	switch e := e.(type) {
	case skald.Message:
		s.onMessage(e)
	case skald.PairingRequested:
		phone := phoneStatus{Phone: e.Peer.Key, Approved: e.Peer.Status == skald.StatusAuthorized, Digits: e.Fingerprint.String()}
		s.events.add(pairingEvent{Type: "pairing", phoneStatus: phone})
	case skald.Connected:
		s.onConnected(ctx)
	case skald.Disconnected:
		s.onDisconnected(e)
	case skald.PresenceChange:
		s.onPresence(e.Peer, e.Online)
	case skald.PeerOffline:
		s.onPresence(e.Peer, false)
	case skald.PushReport:
		s.events.add(pushEvent{Type: "push", Phone: e.Client, Outcome: e.Outcome, Text: e.Reason})
	case skald.Declared:
		if lost := e.Clients - e.Known; lost > 0 {
			s.events.add(warning("pairings_lost", fmt.Sprintf("the relay has forgotten %s, which must pair again", terminal.Plural(lost, "phone"))))
		}
	case skald.Dropped:
		// The relay repeats each message whose acknowledgement was lost, and a revoked phone is silent on purpose.
		if !errors.Is(e.Err, skald.ErrReplay) && !errors.Is(e.Err, skald.ErrUnknownPeer) {
			s.warnDropped(e.From, dial.Explain(e.Err))
		}
	case skald.SealedMessage:
		s.warnDropped(e.From, "the state has no key for it")
	case skald.PipeInvited:
		_ = s.agent.RejectPipe(ctx, e, "this computer has no pipes") // otherwise the phone's invitation times out
	case skald.Fault:
		s.events.add(warning(reasonOf(e.Err), s.explain(e.Err)))
	}
}

// onMessage ignores the end of the library's context, because its return would acknowledge a message that nobody has.
func (s *server) onMessage(m skald.Message) {
	body := m.Payload.Body
	if body == nil {
		body = json.RawMessage("{}")
	}
	if depthOf(body) > maxDepth {
		s.warnDropped(m.From, fmt.Sprintf("its body is nested more than %d levels deep", maxDepth))
		return
	}
	e := &messageEvent{
		Type: "message", Phone: m.From, ID: m.Payload.ID, TS: m.Payload.TS, Kind: m.Payload.Kind, Live: m.Live,
		Body: withoutLoneSurrogates(body), handled: make(chan struct{}),
	}
	s.events.add(e)
	<-e.handled
}

// escape matches a surrogate pair, else a lone surrogate, else the beginning of any other escape. The last case keeps the
// second half of an escaped backslash from beginning a match.
var escape = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\\(?i:ud[89ab]..\\ud[c-f]..|ud[89a-f]..|.)`) })

// withoutLoneSurrogates writes U+FFFD for half a surrogate pair. JavaScript makes one when it cuts a text within an emoji.
// A strict parser refuses the whole line, and its program could then never acknowledge the message.
func withoutLoneSurrogates(body json.RawMessage) json.RawMessage {
	const replacement = `\ufffd`
	return escape().ReplaceAllFunc(body, func(match []byte) []byte {
		if isLone := len(match) == len(replacement); isLone {
			return []byte(replacement)
		}
		return match
	})
}

func depthOf(body json.RawMessage) (deepest int) {
	depth := 0
	for token := range rawjson.Tokens(string(body)) {
		switch token {
		case "{", "[":
			depth++
			deepest = max(deepest, depth)
		case "}", "]":
			depth--
		}
	}
	return deepest
}

func (s *server) warnDropped(from skald.PublicKey, why string) {
	s.events.add(warning("dropped", fmt.Sprintf("a message from %s was discarded: %s", from.Hex(), why)))
}

// isStale reports whether the program has decided about an event's phone while the event was waiting.
func (s *server) isStale(e event) bool {
	switch e := e.(type) {
	case *messageEvent:
		return s.statusOf(e.Phone) != skald.StatusAuthorized
	case presenceEvent:
		return s.statusOf(e.Phone) != skald.StatusAuthorized
	case pushEvent:
		return s.statusOf(e.Phone) != skald.StatusAuthorized
	case pairingEvent:
		if e.Approved {
			return s.statusOf(e.Phone) != skald.StatusAuthorized
		}
		return s.statusOf(e.Phone) != skald.StatusPending
	}
	return false
}
