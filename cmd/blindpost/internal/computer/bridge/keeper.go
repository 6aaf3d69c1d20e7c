package bridge

import (
	"context"
	"sync"
	"time"

	"blindpost/cmd/blindpost/internal/computer/daemon"
)

// keepAliveTime outlasts the interval of the health check in compose.bridge.yaml.
const keepAliveTime = 90 * time.Second

// keeper keeps the background process alive from one request for /v1/ready to the next. The process of a secret exits
// within seconds, so each health check would connect anew, which costs four times as much on AWS.
type keeper struct {
	mu      sync.Mutex
	release context.CancelFunc
}

// renew keeps the client's process alive for keepAliveTime from now, or until ctx ends.
func (k *keeper) renew(ctx context.Context, client daemon.Client) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.release != nil {
		k.release()
	}
	ctx, k.release = context.WithTimeout(ctx, keepAliveTime)
	go client.KeepAlive(ctx)
}
