package bench

import "time"

// wave measures latency when many connections have been idle and some of their agents each send a live
// message at once. All latencies count from the same moment, so they include the load generator's own
// delay.
func (s *partRun) wave() error {
	pool := s.pool
	r, err := openLive(pool, s.cfg.Speakers, s.cfg.MessageBytes)
	if err != nil {
		return err
	}
	if err := pool.connectIdle(s.cfg.Silent - 2*s.cfg.Speakers); err != nil {
		return err
	}
	if err := pool.pause(s.cfg.Patience / 2); err != nil {
		return err
	}
	due := time.Since(r.clock)
	for _, p := range r.pairs {
		if err := p.send(1, due); err != nil {
			return pool.rootCause(err)
		}
	}
	if err := r.settle(); err != nil {
		return err
	}
	all := r.latencies()
	s.out.latency(Wave.P50, Wave.P99, Wave.Most, &all)
	return nil
}
