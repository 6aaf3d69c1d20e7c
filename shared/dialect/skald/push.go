package skald

import (
	"blindpost/shared/push"
	"blindpost/shared/relay/core"
)

// takesPushes is false for an agent, because only a client can register a token.
func takesPushes(m *core.Member) bool { return m.Role == roleClient }

// BuildPush implements mailbox.Dialect. It makes the push for a stored message to a client with a device token (section
// 6.3). A message that fits travels in the push, encrypted as it is; otherwise the push only wakes the phone.
func (d *Dialect) BuildPush(m *core.Member, f core.Frame) (push.Notification, bool) {
	namespace, err := namespaceOf(m.Group)
	if err != nil || len(namespace) != keySize || !takesPushes(m) {
		return push.Notification{}, false
	}
	hint := push.Hint{App: push.Skald, Namespace: [32]byte(namespace), Text: d.text}
	n := push.Notification{
		Token: m.Token, Platform: push.PlatformOf(m.Token, push.Platform(m.Platform)), Address: push.DeviceToken,
		Kind: push.Content, Hint: hint, TTL: d.deps.Limits().MessageTTL,
	}
	if msg, ok := pushMessage(f); ok {
		msg.Namespace = hint.Namespace
		payload, kind, err := push.SkaldPayload(n.Platform, msg, d.text)
		if err == nil && kind == push.Content {
			n.Payload = payload
			return n, true
		}
	}
	n, err = n.AsWake()
	return n, err == nil
}

// pushMessage returns the message in a stored frame, and shares its memory. The relay has encoded that frame
// itself, so the fields are in order and need no decoder.
func pushMessage(f core.Frame) (push.SkaldMessage, bool) {
	message, _ := cutField(f.Data, tagMessage)
	ciphertext, rest := cutField(message, tagCiphertext)
	nonce, rest := cutField(rest, tagNonce)
	sender, _ := cutField(rest, tagPeer)
	if len(sender) != keySize {
		return push.SkaldMessage{}, false
	}
	return push.SkaldMessage{From: [keySize]byte(sender), Nonce: nonce, Ciphertext: ciphertext}, true
}
