package bench

import "time"

// Usage is what a process uses.
type Usage struct {
	// Resident is its resident memory in bytes. Anonymous is the part of that which is not backed by a
	// file, so it excludes the memory-mapped database.
	Resident, Anonymous int64
	// CPU is the processor time since its start.
	CPU time.Duration
}

// Relay is a relay that was started to be measured.
type Relay interface {
	Target() Target
	// Usage returns the resource usage of the relay's process. ok is false if the system does not
	// report it.
	Usage() (u Usage, ok bool)
	// Measuring announces a measurement named what, with its expected duration. The caller calls done
	// at its end.
	Measuring(what string, expect time.Duration) (done func())
	// Halt ends the relay, in good order or as kill -9 does, and returns its data folder. That
	// stays until Stop.
	Halt(kill bool) (dir string, err error)
	// Stop ends the relay and removes what it has stored.
	Stop() error
}

// stopwatch measures one thing.
type stopwatch struct {
	relay Relay
	done  func()
	cpu   time.Duration
	at    time.Time
}

// lap is what a stopwatch has measured.
type lap struct {
	took time.Duration
	cpu  time.Duration // of the relay's process; 0 if not known
}

// start begins to measure.
func start(r Relay, what string, expect time.Duration) *stopwatch {
	return (&stopwatch{relay: r, done: r.Measuring(what, expect)}).begin()
}

// startPart is like start, but does not announce a new measurement to the relay.
func startPart(r Relay) *stopwatch {
	return (&stopwatch{relay: r, done: func() {}}).begin()
}

func (w *stopwatch) begin() *stopwatch {
	u, _ := w.relay.Usage()
	w.cpu = u.CPU
	w.at = time.Now()
	return w
}

func (w *stopwatch) stop() lap {
	l := lap{took: time.Since(w.at)}
	u, _ := w.relay.Usage()
	l.cpu = u.CPU - w.cpu
	w.done()
	return l
}

// perSecond is how often something happened that happened n times.
func (l lap) perSecond(n uint64) float64 { return float64(n) / l.took.Seconds() }
