// Package introduce lets a paired computer pair its phones with other computers, the hosts. docs/cards.md specifies
// the exchange.
//
// The introducer ([Run]) starts `blindpost pair --ssh=-` on each host ([Serve]), and talks to it in lines of JSON. Public
// keys travel only on those lines and in the introducer's encrypted pairing with the phone, so the relay cannot
// replace them. The introducer has a shell on the host, which therefore trusts it. A host's texts are foreign.
package introduce

import "blindpost/cmd/blindpost/internal/computer/daemon"

const (
	// HostRole is the value of --ssh with which `pair` is the host's end. A release without that flag refuses it before
	// it changes anything.
	HostRole = "-"
	// greeting is the host's first line. The start-up files of a shell may print others before it.
	greeting = "blindpost-introduction-1"
	// maxLine bounds a line, in bytes.
	maxLine = 1 << 20
)

// request is a line of the introducer. It has one of its members.
type request struct {
	Join *join                `json:",omitempty"`
	Pair *daemon.Introduction `json:",omitempty"`
}

// join has a host connect to the introducer's relay.
type join struct {
	Introducer string
	// Relay is the public address. There is no member for --insecure, so that a host never gets it.
	Relay, CA, AppURL string
	// Name is for a host that has none.
	Name string
}

// reply is a line of the host. One with a Token comes before the last one for a request.
type reply struct {
	Token string `json:",omitempty"`

	Failure string `json:",omitempty"`
	// NotAdmitted and Limited say why the relay has refused the host.
	NotAdmitted, Limited bool `json:",omitempty"`
	// ID and Name answer a join. The relay admits the host under that id.
	ID, Name string       `json:",omitempty"`
	Host     *daemon.Host `json:",omitempty"`
}
