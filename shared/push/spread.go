package push

import (
	"net/http"
	"sync"
)

// Google allows 100 streams on a connection. So requests are spread over a few transports, each with
// fewer than that.
const (
	spreadTransports = 8
	spreadStreams    = 64
)

// Spread modifies a client from [NewClient] so that it can handle a burst of any size, however few
// streams the server allows. It uses up to eight times as many connections. Under light load it
// uses only the first transport.
func Spread(c *http.Client) *http.Client {
	s := &transportPool{slots: make(chan struct{}, spreadTransports*spreadStreams)}
	for i := range s.transports {
		s.transports[i] = &streamQueue{Transport: c.Transport.(*http.Transport).Clone(), hosts: map[string]*hostQueue{}}
	}
	c.Transport = s
	return c
}

// transportPool sends each request through the first transport that has a free stream.
type transportPool struct {
	transports [spreadTransports]*streamQueue
	slots      chan struct{} // a semaphore for the requests in flight

	mu   sync.Mutex
	busy [spreadTransports]int
}

// RoundTrip counts a request as in flight until its response headers arrive. The margin between
// spreadStreams and 100 covers the streams whose short bodies are still being read.
func (s *transportPool) RoundTrip(r *http.Request) (*http.Response, error) {
	select {
	case s.slots <- struct{}{}:
	case <-r.Context().Done():
		if r.Body != nil {
			_ = r.Body.Close()
		}
		return nil, r.Context().Err()
	}
	i := s.acquire()
	defer s.release(i)
	return s.transports[i].RoundTrip(r)
}

func (s *transportPool) acquire() (i int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.busy[i] == spreadStreams { // the caller holds a slot, so some transport has room
		i++
	}
	s.busy[i]++
	return i
}

func (s *transportPool) release(i int) {
	s.mu.Lock()
	s.busy[i]--
	s.mu.Unlock()
	<-s.slots
}

// CloseIdleConnections is called by the method of http.Client with the same name.
func (s *transportPool) CloseIdleConnections() {
	for _, t := range s.transports {
		t.CloseIdleConnections()
	}
}
