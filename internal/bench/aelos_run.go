package bench

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"
)

const (
	// snapshotsInFlight and bytesInFlight limit the data in flight to one viewer while throughput is
	// measured. The relay drops snapshots once it buffers 256 KiB for a viewer. It counts a batch
	// until all of it is written, so it may count up to twice bytesInFlight.
	snapshotsInFlight = 64
	bytesInFlight     = 100 << 10
	// publishBytes is how much a boat writes at once, about.
	publishBytes = 64 << 10
)

// broadcast measures how many snapshots a second one boat can publish to its
// viewers.
func (s *partRun) broadcast(size int, keys AelosKeys) error {
	var recordFrom atomic.Int64
	recordFrom.Store(int64(measureNothing))
	v, err := s.pool.newBoat(time.Now(), "one", s.cfg.Viewers, size, &recordFrom)
	if err != nil {
		return err
	}
	s.pool.startReaders(v)
	ctx, enough := context.WithCancel(s.pool.ctx)
	defer enough()
	sender := make(chan struct{})
	s.pool.background(func() error { defer close(sender); return v.flood(ctx, size) })
	if err := s.pool.pause(s.cfg.Warmup); err != nil {
		return err
	}
	watch := start(s.relay, s.name, s.cfg.Measure)
	n, err := s.pool.count(s.cfg.Measure, v.slowest)
	l := watch.stop()
	enough()
	<-sender
	if err != nil {
		return err
	}
	s.out[keys.Rate] = l.perSecond(n)
	s.out.cpuPer(keys.CPU, l, n*uint64(s.cfg.Viewers))
	return s.pool.awaitSnapshots([]*benchBoat{v})
}

// flood publishes as fast as the slowest viewer reads, until ctx ends.
func (v *benchBoat) flood(ctx context.Context, size int) error {
	window := uint64(max(min(snapshotsInFlight, bytesInFlight/size), 2))
	batch := max(min(int(window)/4, publishBytes/(size*len(v.viewers))), 1)
	for {
		for v.sent.Load()+uint64(batch)-v.slowest() > window {
			select {
			case <-v.arrived:
			case <-ctx.Done():
				return nil
			}
		}
		select {
		case <-ctx.Done():
			return nil
		default:
		}
		if err := v.publish(batch, 0); err != nil {
			return fmt.Errorf("boat: %w", err)
		}
	}
}

// awaitSnapshots waits until all that was published has arrived.
func (pool *connPool) awaitSnapshots(all []*benchBoat) error {
	return pool.settle(func() error {
		missing := uint64(0)
		for _, v := range all {
			missing += v.sent.Load() - v.slowest()
		}
		if missing == 0 {
			return nil
		}
		return fmt.Errorf("%d snapshots have not arrived", missing)
	})
}

// manyBoats measures many boats that publish a snapshot a second each, at moments of
// their own, to one viewer each.
func (s *partRun) manyBoats() error {
	var recordFrom atomic.Int64
	recordFrom.Store(int64(measureNothing))
	clock := time.Now()
	all := make([]*benchBoat, s.cfg.Boats)
	err := s.pool.each(len(all), setupConcurrency, func(i int) (err error) {
		all[i], err = s.pool.newBoat(clock, fmt.Sprint("boat-", i), 1, s.cfg.SmallSnapshot, &recordFrom)
		return err
	})
	if err != nil {
		return err
	}
	for _, v := range all {
		s.pool.startReaders(v)
	}
	begin := time.Since(clock)
	recordFrom.Store(int64(begin + s.cfg.Warmup))
	watch := start(s.relay, s.name, s.cfg.Warmup+s.cfg.Measure)
	err = s.pool.each(pacers, pacers, func(i int) error {
		var mine []*benchBoat
		for k := i; k < len(all); k += pacers {
			mine = append(mine, all[k])
		}
		return s.pool.tick(clock, mine, begin, begin+s.cfg.Warmup+s.cfg.Measure)
	})
	if err == nil {
		err = s.pool.awaitSnapshots(all)
	}
	l := watch.stop()
	if err != nil {
		return err
	}
	var h histogram
	for _, v := range all {
		for _, w := range v.viewers {
			w.latencyMu.Lock()
			h.merge(&w.latency)
			w.latencyMu.Unlock()
		}
	}
	s.out.latency(AelosFleet.P50, AelosFleet.P99, AelosFleet.Most, &h)
	if l.cpu > 0 {
		s.out[AelosFleet.CPU] = 100 * l.cpu.Seconds() / l.took.Seconds()
	}
	return nil
}

// publishInterval is how often a boat publishes.
const publishInterval = time.Second

// tick makes each boat publish once a second between begin and end, at a random offset within the
// second. A snapshot that is behind schedule is still sent.
func (pool *connPool) tick(clock time.Time, boats []*benchBoat, begin, end time.Duration) error {
	type phase struct {
		at   time.Duration
		boat *benchBoat
	}
	var order []phase
	for _, v := range boats {
		order = append(order, phase{time.Duration(rand.Int64N(int64(publishInterval))), v})
	}
	slices.SortFunc(order, func(a, b phase) int { return cmp.Compare(a.at, b.at) })
	for round := begin; round < end; round += publishInterval {
		for _, p := range order {
			due := round + p.at
			if due >= end {
				break
			}
			if wait := due - time.Since(clock); wait > 0 {
				if err := pool.pause(wait); err != nil {
					return err
				}
			}
			if err := p.boat.publish(1, due); err != nil {
				return fmt.Errorf("boat: %w", err)
			}
		}
	}
	return nil
}
