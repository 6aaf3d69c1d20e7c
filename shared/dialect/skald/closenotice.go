package skald

import (
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
)

// This file has the close notice, an extension. API Gateway turns every close code into 1000, so a peer can ask for a
// last frame that names the real one.

// wantsCloseNotice reports whether an Auth asks for the notice, and may have it. It requires acknowledged delivery.
// Without that, the post of the notice could count as activity of the peer, and confirm messages.
func wantsCloseNotice(a *skaldpb.Auth) bool { return a.GetAcks() && a.GetCloseNotice() }

// CloseNotice makes the frame that names a close code.
func (d *Dialect) CloseNotice(code gateway.CloseCode, reason string) core.Frame {
	notice := &skaldpb.CloseNotice{Code: uint32(code), Reason: reason}
	f, _ := encode(&skaldpb.RelayFrame{CloseNotice: notice}) // the reasons are our own, and valid UTF-8
	return f
}
