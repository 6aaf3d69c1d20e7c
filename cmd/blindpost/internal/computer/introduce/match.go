package introduce

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/computer/daemon"
	"blindpost/internal/card"
	"blindpost/shared/client/skald"
)

func hasKey(phones []daemon.Phone, key skald.PublicKey) bool {
	return slices.ContainsFunc(phones, func(p daemon.Phone) bool { return p.Key == key })
}

// working returns the host's entry for one of this computer's phones, or nil if the phone has to be introduced.
func (h *host) working(phone daemon.Phone) *daemon.HostPhone {
	if i := slices.IndexFunc(h.Phones, func(p daemon.HostPhone) bool { return p.As == phone.Key && p.Works }); i >= 0 {
		return &h.Phones[i]
	}
	return nil
}

// planReplacement finds the phone to remove on each host, and has the user agree before any phone is asked.
func (in *introducer) planReplacement(ctx context.Context) error {
	if in.Replace == "" || len(in.ready()) == 0 {
		return nil
	}
	var list []string
	for _, h := range in.ready() {
		h.replaced = in.toReplace(h)
		if h.replaced != nil {
			list = append(list, fmt.Sprintf("%s: %s, key %.12s", h.title(), h.replaced.Name, h.replaced.Key.Hex()))
		}
	}
	if len(list) == 0 {
		in.Note("no host has an earlier phone called %s, so none is removed.", in.Replace)
		return nil
	}
	heading := fmt.Sprintf("Once the new phone %s is paired there, these phones are removed:", in.chosen[0].Name)
	if !in.agree(ctx, heading, list, "Go on") {
		return errors.New("no phone was paired or removed")
	}
	return nil
}

// toReplace prefers the phone that had the name on this computer to the one that has it on the host.
func (in *introducer) toReplace(h *host) (found *daemon.HostPhone) {
	for _, p := range h.Phones {
		switch {
		case hasKey(in.chosen, p.As):
		case p.Called == in.Replace:
			return &p
		case p.Name == in.Replace:
			found = &p
		}
	}
	return found
}

// replaces returns the key of the host's phone that gives way to this one, if any. An answer may have shown by now
// that it is one of the chosen phones.
func (in *introducer) replaces(h *host, phone daemon.Phone) (key skald.PublicKey) {
	if h.replaced == nil || phone.Key != in.chosen[0].Key {
		return key
	}
	if p := h.Phone(h.replaced.Key); p == nil || hasKey(in.chosen, p.As) {
		return key
	}
	return h.replaced.Key
}

// checkClaim refuses keys with which a phone says that it is paired, unless the host has them for nobody else.
func (in *introducer) checkClaim(h *host, phone daemon.Phone, keys card.PhoneKeys) error {
	p := h.Phone(keys.Key)
	if p == nil || p.Exchange != keys.Exchange {
		return fmt.Errorf("%s has a pairing with it that has ended: unpair that in the app's settings", phone.Name)
	}
	if p.As != phone.Key && hasKey(in.paired, p.As) {
		return fmt.Errorf("%s has answered with the keys of %s", phone.Name, p.Name)
	}
	return nil
}

// doubt says why only the user can tell whether a host may take new keys of a phone, or is "". A phone has other keys
// for each computer, and may lie about them, so it could be any phone that this computer cannot match with its own.
func (in *introducer) doubt(h *host, phone daemon.Phone) string {
	var unmatched []string
	for _, p := range h.Phones {
		if !hasKey(in.paired, p.As) && p.Key != in.replaces(h, phone) {
			unmatched = append(unmatched, p.Name)
		}
	}
	var doubts []string
	if len(unmatched) > 0 {
		doubts = append(doubts, "has "+terminal.Enumerate(unmatched, "and")+", which this computer cannot match with its own phones")
	}
	if slices.Contains(h.Removed, phone.Key) {
		doubts = append(doubts, "has removed "+phone.Name+" before")
	}
	if len(doubts) == 0 {
		return ""
	}
	return h.title() + " " + terminal.Enumerate(doubts, "and")
}
