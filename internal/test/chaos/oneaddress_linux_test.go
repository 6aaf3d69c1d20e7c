package chaos

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/gobwas/ws"

	"blindpost/shared/gateway"
)

// One address opens connections as fast as it can: bare TCP, and WebSocket upgrades with a wrong
// signature. Other addresses open 300 connections that send nothing. Legitimate clients (the probe)
// must keep working, and afterwards the relay's file descriptors and goroutines must return to their
// earlier numbers.
func testOneAddress(t *testing.T, u *run) {
	began := time.Now()
	s := u.newScenario(t, t.TempDir(), "--connections-per-ip", "30", "--challenge-timeout", "3s")
	s.dialAs = ownAddress
	s.relay.Serve()
	probe := s.probe(s.newGroups(1, 2)[0])
	s.eventually("a visitor has been there", func() bool { return probe.logins() > 0 })
	calm := s.relay.scrape()
	calmGoroutines, _ := s.relay.goroutines()

	// Open the silent connections.
	const silent = 300
	var quiet sync.WaitGroup
	var timedOut atomic.Int64
	for i := range silent {
		w, err := dialWire(t.Context(), s.relay.Address, s.relay.TLS, dialOptions{from: net.IPv4(127, 254, 0, byte(i/20))})
		if err != nil {
			t.Fatalf("failed to open a silent connection: %v", err)
		}
		t.Cleanup(w.abort)
		quiet.Go(func() {
			if s.wantTimeout(w) {
				timedOut.Add(1)
			}
		})
	}

	// A context deadline would fail dials just before ctx.Err reports it, and they would count as
	// broken.
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	time.AfterFunc(shortOrFull(3*time.Second, 10*time.Second), stop)
	f := &connectionFlood{s: s, from: net.IPv4(127, 0, 0, 9)}
	f.run(ctx)
	live, login := probe.end()
	s.relay.scrape()
	if n := f.accepted.Load(); n > 2*30 {
		t.Errorf("%d connections were accepted from one address, more than two windows of 30", n)
	}
	if n := f.broken.Load(); n > f.total()/20 { // a busy machine may be too late for some
		t.Errorf("%d of %d connections were neither accepted nor refused", n, f.total())
	}
	if f.refused.Load() == 0 {
		t.Error("the flood was never refused")
	}
	quiet.Wait()
	if n := timedOut.Load(); n != silent {
		t.Errorf("%d of %d silent connections were closed for being silent", n, silent)
	}
	s.eventually("all that the flood has left is gone", func() bool {
		m := s.relay.peek()
		n, _ := s.relay.goroutines()
		return m.one(t, "blindpost_sockets") == 2 &&
			m.one(t, "process_open_fds") <= calm.one(t, "process_open_fds")+2 &&
			n <= calmGoroutines+2
	})
	s.wantAllArrived()
	s.relay.Stop()
	s.relay.WantNoErrors()
	report("one address", began, "%d connections from one address (%.0f/s: %d accepted, %d refused with 429, %d bare, %d broken off), %d silent ones closed after 3 s; bystanders: live %v, login %v",
		f.total(), f.rate(), f.accepted.Load(), f.refused.Load(), f.bare.Load(), f.broken.Load(), timedOut.Load(), live, login)
}

// wantTimeout reports whether the relay closes a silent connection with challenge_timeout.
func (s *scenario) wantTimeout(w *wire) bool {
	_ = w.nc.SetReadDeadline(time.Now().Add(stepTimeout))
	told := false
	for {
		f, err := w.readFrame()
		if err != nil {
			w.abort()
			return told && closedWith(err, ws.StatusCode(gateway.ClosePolicy))
		}
		told = told || f.GetAuthError().GetCode() == "challenge_timeout"
	}
}

// connectionFlood opens connections from one address as fast as it can, and counts the outcomes.
type connectionFlood struct {
	s    *scenario
	from net.IP

	accepted, refused, bare, broken atomic.Int64

	took time.Duration
}

func (f *connectionFlood) total() int64 {
	return f.accepted.Load() + f.refused.Load() + f.bare.Load() + f.broken.Load()
}

func (f *connectionFlood) rate() float64 { return float64(f.total()) / f.took.Seconds() }

func (f *connectionFlood) run(ctx context.Context) {
	began := time.Now()
	var attackers sync.WaitGroup
	for i := range 12 {
		attackers.Go(func() {
			for ctx.Err() == nil {
				switch {
				case i < 6:
					f.upgrade(ctx)
				case i < 9:
					f.openOnly(ctx, 20*time.Millisecond)
				default:
					f.openOnly(ctx, time.Second)
				}
			}
		})
	}
	attackers.Wait()
	f.took = time.Since(began)
}

// upgrade opens a WebSocket, and if that is accepted, sends an Auth with a wrong signature.
func (f *connectionFlood) upgrade(ctx context.Context) {
	w, err := dialWire(ctx, f.s.relay.Address, f.s.relay.TLS, dialOptions{from: f.from})
	var status ws.StatusError
	switch {
	case errors.As(err, &status) && status == 429:
		f.refused.Add(1)
		return
	case errors.As(err, &status):
		f.s.ledger.ReportFault("the flood is answered with %v, want status 429", err)
		return
	case err != nil:
		if ctx.Err() == nil {
			f.broken.Add(1)
		}
		return
	}
	f.accepted.Add(1)
	err = f.s.signForAnother(w)
	if ctx.Err() == nil && !refusedWith(err, "invalid_signature") {
		f.s.ledger.ReportFault("a wrong signature is answered with %v, want invalid_signature", err)
	}
	w.abort()
}

// signForAnother answers the challenge as one agent, with the signature of another.
func (s *scenario) signForAnother(w *wire) error {
	return s.handshake(w, s.members.newAgent(), s.members.newAgent().auth())
}

// openOnly opens a TCP connection, sends plain HTTP in place of a TLS handshake, and resets it after
// hold.
func (f *connectionFlood) openOnly(ctx context.Context, hold time.Duration) {
	nc, err := dialTCP(ctx, f.s.relay.Address, dialOptions{from: f.from})
	if err != nil {
		if !errors.Is(err, syscall.EADDRNOTAVAIL) {
			f.broken.Add(1)
		}
		sleep(ctx, 10*time.Millisecond)
		return
	}
	defer nc.Close()
	f.bare.Add(1)
	_, _ = nc.Write([]byte("GET / HTTP/1.1\r\n\r\n"))
	sleep(ctx, hold)
	_ = nc.(*net.TCPConn).SetLinger(0)
}
