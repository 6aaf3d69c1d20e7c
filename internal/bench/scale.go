package bench

import (
	"errors"
	"slices"
	"time"

	"blindpost/shared/client/skald"
)

// scale measures how the cost of an operation grows with the size of the database. The same agents use
// two relays, of which the second also stores many inactive namespaces. The relays are measured
// alternately, so that other load on the machine affects both alike.
func (s *partRun) scale() (err error) {
	r, err := s.originals()
	if err != nil {
		return err
	}
	err = s.pool.each(len(r.boxes), setupConcurrency, func(i int) error {
		b := r.boxes[i]
		defer s.pool.leave(b.agentConn)
		if i%10 != 0 { // most mailboxes are empty
			return nil
		}
		return b.storeOn(b.agentConn, 1)
	})
	if err != nil {
		return err
	}
	dir, err := s.relay.Halt(false)
	if err != nil {
		return err
	}
	var sides [2]side
	for i, times := range []int{1, s.cfg.ScaleTimes} {
		relay, began, errLaunch := s.launchCloned(dir, times, true)
		if errLaunch != nil {
			return errLaunch
		}
		defer func() { err = errors.Join(err, relay.Stop()) }()
		sides[i] = side{relay, newConnPool(s.pool.ctx, relay.Target()), times, time.Since(began)}
		defer sides[i].pool.end()
	}
	s.out[ScaleStart] = milliseconds(sides[1].start)
	if err := s.pool.pause(s.cfg.Warmup); err != nil {
		return err
	}
	if u, ok := sides[1].relay.Usage(); ok {
		s.out[ScaleMemory] = float64(u.Anonymous)
	}
	if err := s.oneAtATime(sides, r.boxes); err != nil {
		return err
	}
	if err := s.manyAtATime(sides, r.boxes); err != nil || s.cfg.OtherBinary {
		return err
	}
	return s.sweeps(sides, r.boxes)
}

// side is one of the two relays.
type side struct {
	relay Relay
	pool  *connPool
	times int // number of copies of each namespace
	start time.Duration
}

// visit connects an agent, stores a message, and leaves.
func (d side) visit(b *mailbox) (connect, store time.Duration, _ error) {
	began := time.Now()
	c, err := d.pool.connect(skald.AgentAuth(b.agent))
	if err != nil {
		return 0, 0, err
	}
	defer d.pool.leave(c)
	c.setTimeout(callTime)
	if err := c.barrier(); err != nil { // what the relay does after AuthOk belongs to the connect
		return 0, 0, d.pool.rootCause(err)
	}
	connect = time.Since(began)
	err = b.storeOn(c, 1)
	return connect, time.Since(began) - connect, d.pool.rootCause(err)
}

// visitGap lets a relay finish with an agent that has left.
const visitGap = time.Millisecond

func (s *partRun) oneAtATime(sides [2]side, boxes []*mailbox) error {
	done := sides[1].relay.Measuring("scale-one", s.cfg.Measure)
	defer done()
	var connects, stores samples
	for n, began := 0, time.Now(); n == 0 || time.Since(began) < s.cfg.Measure; n++ {
		for i, d := range sides {
			connect, store, err := d.visit(boxes[n%len(boxes)])
			if err := errors.Join(err, d.pool.pause(visitGap)); err != nil {
				return err
			}
			connects.add(i, connect)
			stores.add(i, store)
		}
	}
	s.out.compare(ScaleConnect, connects)
	s.out.compare(ScaleStore, stores)
	return nil
}

// manyAtATime compares processor time. Here writes share a commit, and no fsync hides their work.
func (s *partRun) manyAtATime(sides [2]side, boxes []*mailbox) error {
	done := sides[1].relay.Measuring("scale-many", s.cfg.Measure/2)
	defer done()
	var cpu samples
	for began := time.Now(); len(cpu[0]) == 0 || time.Since(began) < s.cfg.Measure/2; {
		for i, d := range sides {
			watch := startPart(d.relay)
			err := d.pool.each(len(boxes), measuredConcurrency, func(n int) error {
				_, _, err := d.visit(boxes[n])
				return err
			})
			if err != nil {
				return err
			}
			cpu.add(i, watch.stop().cpu/time.Duration(len(boxes)))
		}
	}
	s.out.compare(ScaleRush, cpu)
	return nil
}

// samples are times of the small relay and of the large one.
type samples [2][]time.Duration

func (s *samples) add(side int, d time.Duration) { s[side] = append(s[side], d) }

// compare notes both medians and their ratio, if they are known.
func (r Report) compare(k ScaleKeys, s samples) {
	var micros [2]float64
	for i, times := range s {
		slices.Sort(times)
		micros[i] = 1000 * milliseconds(times[len(times)/2])
	}
	if micros[0] > 0 {
		r[k.Few] = micros[0]
		r[k.Many] = micros[1]
		r[k.Ratio] = micros[1] / micros[0]
	}
}
