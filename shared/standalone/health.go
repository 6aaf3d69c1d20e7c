package standalone

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"time"

	"blindpost/shared/table"
)

// healthCacheTTL is how long the result of a probe is reused: any client may ask whether the
// relay is ready, and each probe is a write to the disk.
const healthCacheTTL = 5 * time.Second

// messageSize is that of the largest stored message, with the default of max-frame.
const messageSize = 64 << 10

// health remembers the last probe of the database.
type health struct {
	mu  sync.Mutex
	at  time.Time
	err error
	// overcome is how many commits had failed before the last probe that succeeded.
	overcome int64
	// hasSucceeded says that a probe has succeeded since the start.
	hasSucceeded bool
}

// check returns the result of the last probe, or of a new one if that is out of date. failures is how many commits have
// failed so far. probe gets the number of bytes that it has to write.
//
// A full disk refuses messages, while a small write still fits into the pages that the write before it has freed. So
// after a failed commit only a write of a message's size shows that the relay works again. The same holds after a start,
// because the commits of the process before may have failed.
func (h *health) check(ctx context.Context, now time.Time, failures int64, probe func(ctx context.Context, size int) error) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	hasFailed := failures > h.overcome
	age := now.Sub(h.at)
	isRecent := !h.at.IsZero() && age >= 0 && age < healthCacheTTL
	isRefuted := hasFailed && h.err == nil
	if isRecent && !isRefuted {
		return h.err
	}
	size := 0
	if hasFailed || !h.hasSucceeded {
		size = messageSize
	}
	h.err = probe(ctx, size)
	h.at = now
	if h.err == nil {
		h.overcome = max(h.overcome, failures)
		h.hasSucceeded = true
	}
	return h.err
}

// checkDatabase returns an error if the disk does not take the relay's writes.
func (n *Node) checkDatabase(ctx context.Context) error {
	return n.health.check(ctx, n.now(), n.bolt.FailedCommits(), n.probe)
}

// probe writes size bytes to the database and removes them again, which fails on a full or broken disk.
func (n *Node) probe(ctx context.Context, size int) error {
	if size > 0 {
		padding := make([]byte, size)
		_, _ = rand.Read(padding) // zeros would take no room on a file system that compresses
		_, err := n.bolt.Write(ctx, table.Op{Action: table.Update, Key: runningKey, Set: table.Attrs{runningPadding: table.Bytes(padding)}})
		// A database at its size limit refuses large writes by design, and says nothing about the disk.
		if err != nil && !errors.Is(err, table.ErrFull) {
			return fmt.Errorf("failed to write as much as a message to the database: %w", err)
		}
	}
	// A caller that has given up must not leave the padding behind.
	_, err := n.bolt.Write(context.WithoutCancel(ctx), table.Op{
		Action: table.Update, Key: runningKey,
		Set:    table.Attrs{runningProbe: table.Number(n.now().Unix())},
		Remove: []string{runningPadding},
	})
	if err != nil {
		return fmt.Errorf("failed to write to the database: %w", err)
	}
	return nil
}
