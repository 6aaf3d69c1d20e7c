package push

import (
	"encoding/hex"
	"fmt"
)

// Hint is what a wake says: which app is woken, and for what. It has nothing of a
// message.
type Hint struct {
	App App
	// Namespace is the Skald namespace in which something waits.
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

// Wake makes the push that says h to a phone.
func (h Hint) Wake(p Platform, token string, a Address) (Notification, error) {
	n := Notification{Token: token, Platform: p, Address: a, Kind: Wake, Hint: h}
	var err error
	switch h.App {
	case Skald:
		n.Payload, err = SkaldWake(p, h.Namespace, h.Text)
		if p != Android {
			// One alert for each agent on the screen. FCM keeps only four values for a phone,
			// which may be paired with more agents.
			n.Collapse = hex.EncodeToString(h.Namespace[:])
		}
	case Agentknock:
		if p != Android {
			return Notification{}, fmt.Errorf("failed to build a push payload: Agentknock has no wake for %s", p)
		}
		// Without a collapse key: FCM delays those to one in three minutes after a burst of 20.
		n.Payload, err = AgentknockWake()
	default:
		err = fmt.Errorf("failed to build a push payload: unknown app")
	}
	if err != nil {
		return Notification{}, err
	}
	return n, nil
}

// AsWake makes a wake out of a push of any kind, for the same phone.
func (n Notification) AsWake() (Notification, error) {
	if n.Kind == Wake {
		return n, nil
	}
	w, err := n.Hint.Wake(n.Platform, n.Token, n.Address)
	w.TTL, w.TokenAt = n.TTL, n.TokenAt
	return w, err
}
