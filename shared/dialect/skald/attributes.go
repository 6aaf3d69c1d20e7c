package skald

// The names of the attributes of stored items. They are in the tables of every
// installation: a name never changes its meaning.

// Attributes of a member item.
const (
	attrX25519  = "x25519"
	attrPaired  = "paired"  // the number of the ClientPaired that the agent is owed; of the agent, that of the last one
	attrBy      = "by"      // the frame with which the client has paired, if frames may come again
	attrAgain   = "again"   // 1 if the client was a member before it paired
	attrList    = "list"    // of the agent: the keys of the clients that stay or become authorised, see list.go
	attrListID  = "list.id" // names the list
	attrReports = "reports" // of the agent: the epoch of its last connection that has asked for reports of pushes
)

// The pairing window of a namespace is one item. It expires when the window ends,
// rounded up to whole seconds.
const (
	windowItem  = "pairing"
	windowHash  = "h"   // the hash of the token
	windowUsed  = "u"   // the connection that has consumed the token
	windowEnd   = "end" // Unix milliseconds
	windowFrame = "by"  // the frame that has opened the window, see core.Conn.FrameID
)
