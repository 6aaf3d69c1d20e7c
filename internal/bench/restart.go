package bench

import (
	"errors"
	"path/filepath"
	"time"

	"blindpost/shared/client/skald"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/standalone"
)

// RestartWaiting is how many messages wait in each pair at the restart.
const RestartWaiting = 4

// originals pairs the real agents and phones whose data is cloned into a large database. It closes
// their pairing windows, because those of all copies would otherwise expire in the same minute.
func (s *partRun) originals() (*storedRun, error) {
	r, err := openStored(s.pool, s.cfg.Households, s.cfg.MessageBytes)
	if err != nil {
		return nil, err
	}
	return r, s.pool.each(len(r.boxes), setupConcurrency, func(i int) error {
		c := r.boxes[i].agentConn
		c.setTimeout(callTime)
		if err := c.send(&skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_PairingStop{PairingStop: &skaldpb.PairingStop{}}}); err != nil {
			return err
		}
		_, err := c.await("PairingStopOk", func(f *skaldpb.RelayFrame) bool { return f.GetPairingStopOk() != nil })
		return err
	})
}

// storeOn stores n messages, and waits until they are in the database.
func (b *mailbox) storeOn(c *conn, n int) error {
	var batch []byte
	for range n {
		batch = b.template.append(batch, 0)
	}
	b.stored.Add(uint64(n))
	c.setTimeout(callTime)
	if err := c.write(batch); err != nil {
		return err
	}
	return c.barrier()
}

// launchCloned starts a relay on a database with the given number of copies of each namespace in
// dir. It also returns the time at which the process was started.
func (s *partRun) launchCloned(dir string, times int, plain bool) (Relay, time.Time, error) {
	file := filepath.Join(dir, "cloned.db")
	if err := cloneDatabase(s.pool.ctx, filepath.Join(dir, standalone.DatabaseFile), file, times); err != nil {
		return nil, time.Time{}, err
	}
	began := time.Now()
	relay, err := s.launch(plain, file)
	return relay, began, err
}

// restart measures the time to the first authentication after a worst-case crash: every member was
// online, and no phone had confirmed its messages. The relay must mark all members offline and push to
// all phones.
func (s *partRun) restart() (err error) {
	r, err := s.originals()
	if err != nil {
		return err
	}
	err = s.pool.each(len(r.boxes), setupConcurrency, func(i int) error {
		b := r.boxes[i]
		if _, err := s.pool.connectClient(b.pairedAgent); err != nil { // it reads no further
			return err
		}
		return b.storeOn(b.agentConn, RestartWaiting)
	})
	if err != nil {
		return err
	}
	dir, err := s.relay.Halt(true)
	if err != nil {
		return err
	}
	relay, began, err := s.launchCloned(dir, s.cfg.RestartTimes, false)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, relay.Stop()) }()
	r.pool = newConnPool(s.pool.ctx, relay.Target())
	defer r.pool.end()
	if _, err := r.pool.connect(skald.AgentAuth(r.boxes[0].agent)); err != nil {
		return err
	}
	took := time.Since(began)
	u, known := relay.Usage()
	// A fast start that has lost messages does not count.
	err = r.pool.each(len(r.boxes), setupConcurrency, func(i int) error {
		_, err := r.drainOne(r.boxes[i])
		return err
	})
	if err != nil {
		return err
	}
	s.out[RestartTime] = milliseconds(took)
	if known {
		s.out[RestartCPU] = milliseconds(u.CPU)
	}
	return nil
}
