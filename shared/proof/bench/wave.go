package bench

import "time"

// wave lets many connections fall silent. Then some agents each send a live message at the same
// moment. Every wait counts from that moment, so it includes the time that the generator needs.
func (s *partRun) wave() error {
	f := s.fleet
	r, err := openLive(f, s.cfg.Speakers, s.cfg.MessageBytes)
	if err != nil {
		return err
	}
	if err := f.enterIdle(s.cfg.Silent - 2*s.cfg.Speakers); err != nil {
		return err
	}
	if err := f.pause(s.cfg.Patience / 2); err != nil {
		return err
	}
	due := time.Since(r.clock)
	for _, p := range r.pairs {
		if err := p.send(1, due); err != nil {
			return f.because(err)
		}
	}
	if err := r.settle(); err != nil {
		return err
	}
	all := r.latencies()
	s.out.latency(Wave.P50, Wave.P99, Wave.Most, &all)
	return nil
}
