package gateway

import (
	"context"
	"errors"
)

// Side describes one end of a pipe, which is a pair of connections between which the front forwards
// data directly. The connection's handler has authenticated these values. A front joins two
// connections whose sides have the same Group and ID and name each other: the Peer of each is the Self
// of the other. All four fields hold text.
type Side struct {
	// Group is the owner against whose limits the pipe counts.
	Group string `json:"group"`
	// ID is a secret that both sides have agreed on.
	ID string `json:"id"`
	// Self identifies this side, and Peer the side that it wants to be joined to.
	Self string `json:"self"`
	Peer string `json:"peer"`
}

// ErrNoPipes says that the front of a connection cannot join it to another.
var ErrNoPipes = errors.New("this front has no pipes")

// Piper is a [Front] that joins two connections, so that what one peer sends goes to the other. No
// handler sees it.
//
// This applies to connections whose [ConnectResult] has Pipe set. The handler gets only the first
// frame of each, and responds by calling Pipe or Close, which it may do after Frame has returned.
// Until then the front reads nothing more from the peer.
type Piper interface {
	// Pipes reports whether the front of this connection can join it to another.
	Pipes(c Conn) bool

	// Pipe makes the connection a side of a pipe. The front waits for the other side, and closes
	// both when they do not match, when there are too many pipes, or when either ends. It does
	// nothing for a connection that has its side already. It answers [ErrGone] for a closed
	// connection, and [ErrNoPipes] where the front has none.
	Pipe(ctx context.Context, c Conn, s Side) error
}
