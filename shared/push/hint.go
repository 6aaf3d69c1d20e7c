package push

import (
	"encoding/hex"
	"fmt"
)

// Hint is the content of a wake, which is a push that only tells an app to connect. It names the
// app and the namespace, and contains nothing of any message.
type Hint struct {
	App App
	// Namespace is the Skald namespace in which a message is waiting.
	Namespace [32]byte
	// Text is what an iPhone shows for the wake.
	Text Text
}

// App is a kind of app, by the protocol that it speaks.
type App string

// The apps.
const (
	Skald      App = "skald"
	Agentknock App = "agentknock"
)

// Wake builds the push that delivers h to a phone.
func (h Hint) Wake(p Platform, token string, a Address) (Notification, error) {
	n := Notification{Token: token, Platform: p, Address: a, Kind: Wake, Hint: h}
	var err error
	switch h.App {
	case Skald:
		n.Payload, err = SkaldWake(p, h.Namespace, h.Text)
		if p != Android {
			// Show one alert for each agent. Android is excluded because FCM keeps only four
			// collapse keys for a phone, which may be paired with more agents than that.
			n.Collapse = hex.EncodeToString(h.Namespace[:])
		}
	case Agentknock:
		if p != Android {
			return Notification{}, fmt.Errorf("failed to build a push payload: Agentknock has no wake for %s", p)
		}
		// No collapse key is set: after a burst of 20, FCM throttles collapsible messages to one
		// every three minutes.
		n.Payload, err = AgentknockWake()
	default:
		err = fmt.Errorf("failed to build a push payload: unknown app")
	}
	if err != nil {
		return Notification{}, err
	}
	return n, nil
}

// AsWake converts a push of any kind into a wake for the same phone.
func (n Notification) AsWake() (Notification, error) {
	if n.Kind == Wake {
		return n, nil
	}
	w, err := n.Hint.Wake(n.Platform, n.Token, n.Address)
	w.TTL = n.TTL
	w.TokenAt = n.TokenAt
	return w, err
}
