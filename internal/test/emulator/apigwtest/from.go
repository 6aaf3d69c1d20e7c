package apigwtest

import (
	"context"
	"net"

	"blindpost/internal/test/util/memnet"
)

// From returns a context that makes an in-memory connection, when dialled with it, come from address.
func From(ctx context.Context, address net.IP) context.Context { return memnet.From(ctx, address) }
