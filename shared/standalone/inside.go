package standalone

import (
	"context"

	"blindpost/shared/table/bolt"
	"blindpost/shared/table/mem"
)

// Database is the database file. Tests also close it, to end a relay like kill -9.
func (n *Node) Database() *bolt.Table { return n.bolt }

// Memory is the table in memory.
func (n *Node) Memory() *mem.Table { return n.mem }

// Sweep immediately runs the cleanup that otherwise runs once a minute.
func (n *Node) Sweep(ctx context.Context) error { return n.sweepOnce(ctx) }

// StopSweep stops the periodic cleanup, which also records that the relay is up. Tests use it to show that items
// expire without the cleanup.
func (n *Node) StopSweep() {
	n.stop()
	<-n.swept
}

// InMemory returns the prefixes of the partitions that are kept in memory, where disk faults cannot
// affect them.
func InMemory() []string { return inMemory }
