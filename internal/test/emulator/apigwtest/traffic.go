package apigwtest

import "time"

// unit is how many bytes API Gateway charges as one message.
const unit = 32 << 10

// Traffic is what API Gateway charges for.
type Traffic struct {
	// Connects counts the accepted connections, and Open is their total duration.
	Connects int64
	Open     time.Duration
	// In and Out count the messages from and to peers in units of 32 KB, rounded up.
	In, Out  int64
	BytesOut int64
	// FramesIn are the messages from peers, whatever their size.
	FramesIn int64
	// Calls are those of @connections, whatever their result. Each has a line in the access log.
	Calls int64
}

// Since returns the difference between t and an earlier reading.
func (t Traffic) Since(earlier Traffic) Traffic {
	return Traffic{
		Connects: t.Connects - earlier.Connects, Open: t.Open - earlier.Open,
		In: t.In - earlier.In, Out: t.Out - earlier.Out,
		BytesOut: t.BytesOut - earlier.BytesOut,
		FramesIn: t.FramesIn - earlier.FramesIn,
		Calls:    t.Calls - earlier.Calls,
	}
}

// Traffic returns the totals so far, including open connections.
func (e *Emulator) Traffic() Traffic {
	e.mu.Lock()
	defer e.mu.Unlock()
	t := e.traffic
	for _, c := range e.conns {
		t.Open += e.cfg.Now().Sub(c.at)
	}
	return t
}

func (e *Emulator) countIn(bytes int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.traffic.FramesIn++
	e.traffic.In += units(bytes)
}

// countOut is called with the mutex held.
func (e *Emulator) countOut(bytes int) {
	e.traffic.Out += units(bytes)
	e.traffic.BytesOut += int64(bytes)
}

func units(bytes int) int64 { return int64(max(1, (bytes+unit-1)/unit)) }
