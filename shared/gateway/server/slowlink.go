package server

import (
	"errors"
	"fmt"
	"net"
	"os"
	"time"
)

// A full socket hides the progress of a slow link. At 16 kbit/s, Linux takes about 50 kB every 30 s, although the peer
// reads all the time. Behind a reverse proxy on the same machine it takes 95 kB, up to 65 s apart. So for
// gateway.ConnectResult.SlowLink, the write timeout starts again whenever the socket has taken more bytes, and is
// repeated for as long as the peer may need for one such step.
const (
	// slowChunk is what the peer must read in one write timeout. By default that is 13 kbit/s.
	slowChunk = 16 << 10
	// maxStep is the most that the peer may have to read before the socket takes more.
	maxStep = socketBuffer
)

// send writes b to the transport, which is nc or lies below it, and fails if the peer reads too slowly.
func (c *conn) send(transport net.Conn, b []byte) error {
	for stalls := 0; ; {
		deadline := time.Now().Add(c.writeTimeout())
		if err := c.nc.SetWriteDeadline(deadline); err != nil {
			return fmt.Errorf("failed to set the write deadline: %w", err)
		}
		n, err := transport.Write(b)
		if c.isSlowLink {
			c.step = min(c.step+int32(n), maxStep)
		}
		if err == nil {
			return nil
		}
		b = b[n:]
		stalls++
		if n > 0 {
			stalls = 0
		}
		// After one timeout, crypto/tls returns that error at once for every write.
		hasTimedOut := errors.Is(err, os.ErrDeadlineExceeded) && !time.Now().Before(deadline)
		if !c.isSlowLink || !hasTimedOut || stalls*slowChunk > int(c.step) {
			return fmt.Errorf("failed to write: %w", err)
		}
	}
}
