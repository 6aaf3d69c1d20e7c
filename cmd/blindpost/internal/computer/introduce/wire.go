// Package introduce lets a paired computer, the introducer, pair its phones with other computers, the hosts, and remove
// them there. docs/spec/cards.md specifies the exchange.
//
// The introducer ([Pair], [Remove]) starts `blindpost pair --ssh=-` on each host ([Serve]), and talks to it in lines of
// JSON. Public keys travel only on those lines and in the introducer's encrypted pairing with the phone, so the relay
// cannot replace them. The introducer has a shell on the host, so the host trusts it. The introducer does not trust the
// host, and escapes its texts before it prints them.
//
// A phone has different keys for each computer, and the names of phones collide. For each phone, a host therefore records
// the key by which the introducer knows it. rules.go decides from these records which phone a name means, and
// hostlist.go remembers which hosts may have which phones.
package introduce

import (
	"blindpost/cmd/blindpost/internal/computer/daemon"
	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/shared/client/skald"
)

const (
	// HostRole is the value of --ssh with which `pair` is the host's end. A release without that flag refuses it before
	// it changes anything.
	HostRole = "-"
	// greeting is the host's first line. The start-up files of a shell may print others before it.
	greeting = "blindpost-introduction-1"
	// maxLine bounds a line, in bytes.
	maxLine = 1 << 20
	// hostVersion is the version of the host's end. The introducer refuses a host with a lower one, or with none.
	hostVersion = 2
)

// request is a line of the introducer. Exactly one of its members is set.
type request struct {
	Join   *joinRequest      `json:",omitempty"`
	Pair   *ipc.Introduction `json:",omitempty"`
	List   *listRequest      `json:",omitempty"`
	Remove *removeRequest    `json:",omitempty"`
}

// joinRequest asks a host to connect to the introducer's relay, and to describe itself. It can be repeated.
type joinRequest struct {
	IntroducerID string `json:"Introducer"`
	// Relay is the public address. There is no member for --insecure, so that a host never gets it.
	Relay, CA, AppURL string
	// Name becomes the host's name if it has none yet.
	Name string
}

// listRequest asks a host to describe itself. It changes nothing, and does not need the relay.
type listRequest struct{ IntroducerID string }

// removeRequest asks a host to remove a phone. It does not need the relay.
type removeRequest struct {
	IntroducerID string
	KeyAtHost    skald.PublicKey
}

// reply is a line of the host. Each request gets one final reply, and a pairing with new keys gets one with only a Token
// before that. An introducer ignores members that it does not know, but would misread any further line.
type reply struct {
	Token string `json:",omitempty"`

	Version int    `json:",omitempty"`
	Failure string `json:",omitempty"`
	// NotAdmitted and RateLimited say why the relay has refused the host.
	NotAdmitted bool `json:",omitempty"`
	RateLimited bool `json:"Limited,omitempty"`
	// ID and Name answer Join and List. The relay admits the host under that id. For List, a host that has never been
	// set up has neither.
	ID, Name string       `json:",omitempty"`
	Host     *daemon.Host `json:",omitempty"`
}
