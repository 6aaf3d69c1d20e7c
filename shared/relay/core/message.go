package core

import "blindpost/shared/gateway"

// Frame is one encoded message of a dialect.
type Frame struct {
	Data []byte
	Text bool
}

// Message converts the frame for posting. A non-zero mark asks the front to confirm delivery, if it
// can; see [gateway.Message].
func (f Frame) Message(mark uint64) gateway.Message {
	return gateway.Message{Data: f.Data, Text: f.Text, Mark: mark}
}

// Class is how a frame is delivered.
type Class string

// The classes.
const (
	// ClassStored waits until it is confirmed.
	ClassStored Class = "stored"
	// ClassLive is posted to the connection of the recipient, or dropped.
	ClassLive Class = "live"
)

// Result is the outcome of sending a message.
type Result string

// The results.
const (
	// Delivered: the frame was posted to the recipient's connection, which does not show that it has arrived. A stored
	// frame stays in the queue until it is confirmed.
	Delivered Result = "delivered"
	// Stored: the frame waits in the queue, and the recipient is not connected.
	Stored Result = "stored"
	// Queued: the recipient is draining; it gets the frame after what waits already.
	Queued Result = "queued"
	// PeerOffline: a live frame for a recipient that is not connected, or that is draining and has no room for it.
	PeerOffline Result = "peer_offline"
	// QueueFull: the mailbox is at its cap, or the storage has no room for the frame.
	QueueFull Result = "queue_full"
	// NotFound: there is no such member, or the protocol does not allow sending to it.
	NotFound Result = "not_found"
	// TooLarge: no front of the recipient can carry the frame.
	TooLarge Result = "too_large"
	// Stale: the sender has already sent to this recipient from a newer connection; the frame would
	// arrive out of order and is dropped. The mailbox also gives this result to a live message that a redelivery of
	// its envelope could put out of order, and to an agent's numbered message from any replaced connection.
	Stale Result = "stale_sender"
)
