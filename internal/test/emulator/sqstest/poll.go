package sqstest

import (
	"context"
	"time"
)

// Poll is like Serve, for callers without a test. It returns when ctx has ended and the last
// invocation has returned.
func (s *Server) Poll(ctx context.Context, url string, timeout time.Duration, f Function) {
	s.poll(ctx, url, timeout, f)
}
