package mailbox

import "blindpost/shared/internal/core"

// Letter is a frame for one member.
type Letter struct {
	// Sender is the connection that the letter comes from.
	Sender *core.Conn
	// To is the member key of the recipient, in the group of the sender.
	To    string
	Class core.Class
	// Frame is posted to the recipient as it is.
	Frame core.Frame
	// Admit, if set, decides whether the recipient may be sent to; false gives
	// NotFound.
	Admit func(*core.Member) bool
	// Order is set for a stored letter that its sender may send again.
	Order *Order
	// Expendable lets a stored letter take the place of its sender's oldest expendable one in a full mailbox.
	Expendable bool

	self  *core.Member // who sends
	quota core.Quota
	// read is the recipient as it was read together with the sender, for the first try.
	read *box
}
