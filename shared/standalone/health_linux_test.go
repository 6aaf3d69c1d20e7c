package standalone

import (
	"errors"
	"fmt"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"blindpost/shared/table"
)

// probedNode is a relay whose clock the test moves.
type probedNode struct {
	*Node
	t       *testing.T
	elapsed atomic.Int64
	stored  int
}

func openProbedNode(t *testing.T, maxDatabase int64) *probedNode {
	p := &probedNode{t: t}
	now := func() time.Time { return time.Unix(1_000_000_000, p.elapsed.Load()) }
	var err error
	if p.Node, err = Open(Config{DataDir: t.TempDir(), Limits: DefaultLimits(), MaxDatabase: maxDatabase, Now: now}); err != nil {
		t.Fatal(err)
	}
	p.StopSweep()
	t.Cleanup(func() { _ = p.bolt.Close(t.Context()) })
	return p
}

// fill stores items of a size until one is refused, and returns that error.
func (p *probedNode) fill(size int) error {
	for {
		p.stored++
		_, err := p.bolt.Write(p.t.Context(), table.Op{
			Action: table.Put, Key: table.Key{Partition: "messages", Sort: fmt.Sprintf("%06d", p.stored)},
			Set: table.Attrs{"b": table.Bytes(make([]byte, size))},
		})
		if err != nil {
			return err
		}
	}
}

// readyLater asks once the last answer is too old.
func (p *probedNode) readyLater() error {
	p.elapsed.Add(int64(healthCacheTTL))
	return p.ready(p.t.Context())
}

// limitFiles simulates a full disk: no file of this process grows beyond size until free is called.
func limitFiles(t *testing.T, size uint64) (free func()) {
	var before syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_FSIZE, &before); err != nil {
		t.Fatal(err)
	}
	set := func(limit syscall.Rlimit) {
		if err := syscall.Setrlimit(syscall.RLIMIT_FSIZE, &limit); err != nil {
			t.Fatal(err)
		}
	}
	set(syscall.Rlimit{Cur: size, Max: before.Max})
	free = func() { set(before) }
	t.Cleanup(free)
	return free
}

func TestAFullDiskIsNotReadyUntilAMessageFits(t *testing.T) {
	for _, size := range []int{300, 8 << 10, 60 << 10} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			p := openProbedNode(t, 0)
			free := limitFiles(t, 256<<10)
			if err := p.ready(t.Context()); err != nil {
				t.Fatalf("ready with room on the disk = %v, want nil", err)
			}
			refusal := p.fill(size)
			if p.ready(t.Context()) == nil {
				t.Errorf("ready right after %q = nil, want an error", refusal)
			}
			for range 3 {
				if p.readyLater() == nil {
					t.Errorf("ready a while after %q = nil, want an error", refusal)
				}
			}

			free()
			if err := p.readyLater(); err != nil {
				t.Errorf("ready with room again = %v, want nil", err)
			}
			item, err := p.bolt.Get(t.Context(), runningKey)
			if size := table.Size(item.Key, item.Attrs); err != nil || size > 100 {
				t.Errorf("the probe has left an item of %d bytes (%v), want a small one", size, err)
			}
		})
	}
}

func TestAFullDatabaseStaysReady(t *testing.T) {
	p := openProbedNode(t, 1<<20)
	free := limitFiles(t, 256<<10)
	if err := p.fill(60 << 10); errors.Is(err, table.ErrFull) {
		t.Fatalf("the disk refuses a write with %v, want its own error", err)
	}
	free()
	// The probe that has to prove the disk's recovery is now refused for another reason.
	for range 2 {
		if err := p.fill(8 << 10); !errors.Is(err, table.ErrFull) {
			t.Fatalf("the database refuses a write with %v, want %v", err, table.ErrFull)
		}
		if err := p.readyLater(); err != nil {
			t.Errorf("ready at the database's size limit = %v, want nil", err)
		}
	}
}
