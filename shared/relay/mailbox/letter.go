package mailbox

import "blindpost/shared/relay"

// Letter is a frame for one member.
type Letter struct {
	// Sender is the connection that the letter comes from.
	Sender *relay.Conn
	// To is the member key of the recipient, in the group of the sender.
	To    string
	Class relay.Class
	// Frame is posted to the recipient as it is.
	Frame relay.Frame
	// Admit, if set, decides whether the recipient may be sent to; false gives
	// NotFound.
	Admit func(*relay.Member) bool
	// Order is set for a stored letter that its sender may send again.
	Order *Order
	// Expendable lets a stored letter take the place of its sender's oldest expendable one in a full mailbox.
	Expendable bool

	self  *relay.Member // who sends
	quota relay.Quota
	// read is the recipient as it was read together with the sender, for the first try.
	read *box
}
