package daemon

import (
	"context"
	"slices"
	"time"

	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/internal/app/inbox"
	"blindpost/shared/client/skald"
)

// Host describes a computer and its phones to an introducer, which is another computer that pairs its own phones with
// this one through `blindpost pair --ssh` or --via. The host keeps a record of each phone that was introduced.
type Host struct {
	Key      skald.PublicKey
	Exchange skald.ExchangeKey
	Phones   []HostPhone
	// FormerPhones has the introducer's keys of the phones that it has introduced, and that the host no longer has.
	FormerPhones []skald.PublicKey `json:"Removed"`
	// RecordedNames has the name in each of the host's records, from any introducer, also those of former phones.
	RecordedNames []string `json:",omitempty"`
	Exposure      statefile.Exposure
}

// HostPhone is a phone that is paired with a [Host]. Its name and its keys are those that it has on the host.
type HostPhone struct {
	Name     string
	Key      skald.PublicKey
	Exchange skald.ExchangeKey
	// KeyAtIntroducer and NameAtIntroducer are from the host's record. They are empty unless the introducer that is
	// asking has introduced this phone.
	KeyAtIntroducer  skald.PublicKey `json:"As"`
	NameAtIntroducer string          `json:"Called"`
	HasPasskey       bool
	// IsReachable says that the host has received a message from the phone, and that the relay has not forgotten it.
	IsReachable bool `json:"Works"`

	HasOtherIntroducer    bool      `json:",omitempty"`
	PairedAt, LastContact time.Time `json:",omitzero"`
}

// Phone returns the phone that has this key on the host, or nil.
func (h Host) Phone(key skald.PublicKey) *HostPhone {
	if i := slices.IndexFunc(h.Phones, func(p HostPhone) bool { return p.Key == key }); i >= 0 {
		return &h.Phones[i]
	}
	return nil
}

// DescribeHost describes this computer to an introducer. It only reads files, so it also works while the relay is down.
// The error matches [ipc.ErrNotPaired] if this computer has never been set up.
func (c Client) DescribeHost(introducerID string) (Host, error) {
	p, err := c.place()
	if err != nil {
		return Host{}, err
	}
	conf, err := loadPaired(p, c.environ)
	if err != nil {
		return Host{}, err
	}
	state, err := p.ReadState()
	if err != nil {
		return Host{}, err
	}
	id, err := skald.NewIdentity(state.Seed)
	if err != nil {
		return Host{}, err
	}
	h := Host{Key: id.PublicKey(), Exchange: id.ExchangeKey(), Exposure: p.Exposure(c.environ)}
	for _, peer := range state.Peers {
		if peer.Status == skald.StatusAuthorized {
			h.Phones = append(h.Phones, HostPhone{Name: conf.Name(peer.Key), Key: peer.Key, Exchange: peer.Exchange, PairedAt: peer.PairedAt,
				HasPasskey: conf.Passkeys[peer.Key] != nil, IsReachable: len(conf.Features[peer.Key]) > 0})
		}
	}
	for _, record := range conf.Introduced {
		h.RecordedNames = append(h.RecordedNames, record.NameAtIntroducer)
		phone := h.Phone(record.Key)
		isOwnRecord := record.IntroducerID == introducerID
		switch {
		case isOwnRecord && phone != nil:
			phone.KeyAtIntroducer = record.KeyAtIntroducer
			phone.NameAtIntroducer = record.NameAtIntroducer
		case isOwnRecord:
			h.FormerPhones = append(h.FormerPhones, record.KeyAtIntroducer)
		case phone != nil:
			phone.HasOtherIntroducer = true
		}
	}
	return h, nil
}

// CheckHost is [Client.DescribeHost], together with what the relay knows about each phone.
func (c Client) CheckHost(ctx context.Context, introducerID string) (Host, error) {
	h, err := c.DescribeHost(introducerID)
	if err != nil || len(h.Phones) == 0 {
		return h, err
	}
	report, err := c.Check(ctx, controlTimeout)
	if err != nil || report.Check == nil {
		return h, err
	}
	for _, s := range report.Check.Phones {
		if phone := h.Phone(s.Key); phone != nil {
			phone.IsReachable = phone.IsReachable && s.Push != inbox.UnknownToRelay
			phone.LastContact = s.LastContact
		}
	}
	return h, nil
}
