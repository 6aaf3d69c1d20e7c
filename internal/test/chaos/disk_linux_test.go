package chaos

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"blindpost/shared/gateway"

	"github.com/gobwas/ws"
)

// mailboxFiller fills the mailboxes of phones that are away with large messages.
type mailboxFiller struct {
	s     *scenario
	group *group
	agent *peer
	next  int
}

// errNoRoom says that the mailboxes of the phones are full, not the disk.
var errNoRoom = errors.New("all mailboxes are full")

// fill stores up to most messages of 60 KiB, and stops at the first failure.
func (h *mailboxFiller) fill(most int) (stored int, err error) {
	if h.agent, err = h.s.connect(h.s.t.Context(), h.group.agent, dialOptions{}); err != nil {
		return 0, err
	}
	defer h.agent.abort()
	refusedBefore := 0
	for range most {
		phone := h.group.phones[h.next%len(h.group.phones)]
		h.next++
		l := h.s.ledger.Write(h.group.agent.id, phone.id, false)
		if err := h.agent.post(60<<10, l); err != nil {
			<-h.agent.done
			return stored, h.agent.err
		}
		refused, err := h.agent.barrier()
		if err != nil {
			return stored, err
		}
		if refused > refusedBefore {
			return stored, errNoRoom
		}
		h.s.ledger.accept(l)
		stored++
	}
	return stored, nil
}

// collect connects each phone until it has received its stored messages.
func (h *mailboxFiller) collect() {
	h.s.t.Helper()
	for _, phone := range h.group.phones {
		p := h.s.mustConnect(phone, dialOptions{})
		h.s.eventually("a phone gets what was stored", func() bool { return h.s.ledger.arrivedAt(phone.id) })
		if _, err := p.barrier(); err != nil {
			h.s.t.Errorf("the barrier of %s failed: %v", phone, err)
		}
		p.leave()
	}
}

// The disk is full. Senders are told: their connection is closed with 1011, and the log says why.
// Live messages, which need no disk, still flow. When there is space again, everything works again,
// without a restart, and nothing is lost, also when the relay has crashed meanwhile.
func testFullDisk(t *testing.T, u *run) {
	began := time.Now()
	d := newDisk(t)
	s := u.newScenario(t, d.folder, "--database-max", "1GiB") // the disk is smaller
	fill := d.fill
	free := d.free
	if d.refused != nil {
		h := &diskFaults{binary: u.binary}
		h.apply(s.relay)
		fill = func() { h.set(full) }
		free = func() { h.set(nil) }
	}
	s.relay.Serve()
	groups := s.newGroups(4, 2)
	greedy := &mailboxFiller{s: s, group: s.newGroups(1, 3)[0]}
	live := s.converse(s.newGroups(1, 1)[0])
	live()

	var isFull atomic.Bool
	c := s.startTraffic(groups, workload{
		size: 4 << 10, pause: 10 * time.Millisecond, leaving: 0.01, away: 200 * time.Millisecond, liveShare: 0.2,
		failing: isFull.Load,
	}, u.seed)
	s.eventually("messages arrive", func() bool { return s.ledger.arrivals.Load() > 100 })

	ready := 0
	hoarded := 0
	rounds := shortOrFull(2, 6)
	for round := range rounds {
		n, err := greedy.fill(40)
		if err != nil {
			t.Fatalf("failed to store messages: %v", err)
		}
		hoarded += n
		isFull.Store(true)
		fill()
		n, err = greedy.fill(1000)
		hoarded += n
		if !closedWith(err, ws.StatusCode(gateway.CloseInternal)) {
			t.Fatalf("after %d messages of 60 KB on a full disk: %v, instead of being closed with 1011", n, err)
		}
		live() // needs no disk
		if s.relay.ready() == http.StatusOK {
			ready++
		}
		time.Sleep(shortOrFull(200*time.Millisecond, time.Second))
		if round == rounds-1 {
			// The last time, the relay crashes on top of it.
			s.relay.kill()
			free()
			s.relay.Serve()
		} else {
			free()
		}
		arrived := s.ledger.arrivals.Load()
		s.eventually("messages arrive again", func() bool { return s.ledger.arrivals.Load() > arrived+50 })
		s.eventually("everybody is back", c.allConnected)
		s.eventually("the relay is ready again", func() bool { return s.relay.ready() == http.StatusOK })
		isFull.Store(false)
		greedy.collect()
	}
	c.stopSending()
	sum := s.wantAllArrived()
	s.wantEmptyMailboxes(c, groups)
	s.wantGauge()
	s.relay.Stop()
	if s.relay.logged("no space left on device") == 0 {
		t.Error("the log does not say that the disk is full")
	}
	report("full disk", began, "%s, full %d times under load, the last time with a kill; closed with 1011, live messages go on; /readyz 200 meanwhile in %d of %d; %d messages sent, %d accepted (%d MB in mailboxes), %d arrived, 0 lost, %d came again",
		d, rounds, ready, rounds, sum.Sent, sum.Accepted, hoarded*60/1024, sum.Arrived, sum.Repeated)
}

// disk is a file system of its own, if the system lets us mount one; otherwise just
// a folder.
type disk struct {
	t       *testing.T
	folder  string
	refused error // why the mount failed, if it did
}

// newDisk mounts a tmpfs of 24 MB.
func newDisk(t *testing.T) *disk {
	t.Helper()
	d := &disk{t: t, folder: t.TempDir()}
	d.refused = syscall.Mount("chaos", d.folder, "tmpfs", 0, "size=24m,mode=700")
	if d.refused == nil {
		d.folder = detach(t, d.folder)
	}
	return d
}

// detach unmounts a folder, and returns a path to its file system. An open file descriptor keeps that alive, so
// it disappears with this process, even after a crash.
func detach(t *testing.T, folder string) string {
	t.Helper()
	root, err := os.Open(folder)
	if err := errors.Join(err, syscall.Unmount(folder, syscall.MNT_DETACH)); err != nil {
		t.Fatalf("failed to use the small disk: %v", err)
	}
	t.Cleanup(func() { _ = root.Close() })
	return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), root.Fd())
}

func (d *disk) String() string {
	if d.refused != nil {
		return fmt.Sprintf("writes fail with ENOSPC (%v to mount a small disk)", d.refused)
	}
	return "tmpfs of 24 MB"
}

func (d *disk) filler() string { return filepath.Join(d.folder, "filler") }

func (d *disk) fill() {
	d.t.Helper()
	fillUp(d.t, d.filler())
}

func (d *disk) free() {
	d.t.Helper()
	if err := os.Remove(d.filler()); err != nil {
		d.t.Errorf("failed to give the space back: %v", err)
	}
}

// fillUp writes until there is not a page left.
func fillUp(t *testing.T, file string) {
	t.Helper()
	f, err := os.Create(file)
	if err != nil {
		t.Fatalf("failed to fill the disk: %v", err)
	}
	defer f.Close()
	for _, size := range []int{1 << 20, 4 << 10} {
		for err = nil; err == nil; {
			_, err = f.Write(make([]byte, size))
		}
	}
	if !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("failed to fill the disk: %v", err)
	}
}

// The disk is slow: each of a commit's two syncs takes tens of milliseconds, and once it takes
// seconds. Stored messages share commits, live ones do not wait, and no connection is closed. Then
// the disk is full for a while, and then it fails, each with and without a crash.
func testBadDisk(t *testing.T, u *run) {
	began := time.Now()
	s := u.newScenario(t, t.TempDir())
	h := &diskFaults{binary: u.binary}
	h.apply(s.relay)
	s.relay.Serve()
	groups := s.newGroups(shortOrFull(6, 10), 2)
	probe := s.probe(s.newGroups(1, 2)[0])

	var fails atomic.Bool
	c := s.startTraffic(groups, workload{
		size: 600, pause: 2 * time.Millisecond, leaving: 0.01, away: 300 * time.Millisecond, liveShare: 0.2,
		failing: fails.Load,
	}, u.seed)
	s.eventually("everybody is there", c.allConnected)

	const least, most = 10 * time.Millisecond, 40 * time.Millisecond
	hang := shortOrFull(2*time.Second, 5*time.Second)
	before, _ := s.ledger.Audit()
	slowSince := time.Now()
	h.set(slow(least, most))
	time.Sleep(shortOrFull(1500*time.Millisecond, 8*time.Second))
	h.set(slow(hang, hang))
	time.Sleep(hang / 2)
	h.set(slow(least, most))
	time.Sleep(shortOrFull(2*time.Second, 8*time.Second))
	after, _ := s.ledger.Audit()
	took := time.Since(slowSince)
	waits := h.held.Load()
	accepted := after.Accepted - before.Accepted
	live, login := probe.end()
	if n := s.relay.peek()[`blindpost_closes_total{code="1011"}`]; n != 0 {
		t.Errorf("%v connections were closed with 1011 on a slow disk, want none", n)
	}
	s.relay.kill() // while it waits for the disk
	s.relay.Serve()
	s.eventually("everybody is back", c.allConnected)
	h.set(nil)
	s.relay.WantNoErrors()
	if accepted < int(waits)/2 {
		t.Errorf("only %d messages were accepted in %d syncs, want at least one for each commit of two syncs", accepted, waits)
	}
	report("slow disk", began, "%d waits of %v to %v and one of %v, a kill in the middle; %d messages accepted, %.1f a commit, %.0f/s; bystanders: live %v, login %v",
		waits, least, most, hang, accepted, 2*float64(accepted)/float64(waits), float64(accepted)/took.Seconds(), live, login)

	began = time.Now()
	notReady := 0
	// now is the fault while the relay runs, and start the fault during its restart, which must fail.
	for _, bad := range []struct{ now, start rule }{{full, full}, {broken(0.5), broken(1)}} {
		fail := func() {
			fails.Store(true)
			h.set(bad.now)
			failed := h.failed.Load()
			s.eventually("the disk fails", func() bool { return h.failed.Load() > failed+5 })
		}
		recover := func() {
			h.set(nil)
			s.eventually("everybody is back", c.allConnected)
			arrived := s.ledger.arrivals.Load()
			s.eventually("messages arrive again", func() bool { return s.ledger.arrivals.Load() > arrived+50 })
			fails.Store(false)
		}
		fail()
		if s.relay.ready() != http.StatusOK {
			notReady++
		}
		time.Sleep(shortOrFull(300*time.Millisecond, 2*time.Second))
		s.relay.kill()
		h.set(bad.start)
		s.relay.start()
		s.wantStartRefused()
		h.set(nil)
		s.relay.Serve()
		recover()
		// The same without a crash: it goes on by itself.
		fail()
		recover()
	}
	c.stopSending()
	sum := s.wantAllArrived()
	s.wantEmptyMailboxes(c, groups)
	s.wantGauge()
	s.relay.Stop()
	for _, text := range []string{"input/output error", "no space left on device"} {
		if s.relay.logged(text) == 0 {
			t.Errorf("the log does not say %q", text)
		}
	}
	report("bad disk", began, "%d calls failed with EIO or ENOSPC, with crashes and without; a start meanwhile is refused with the reason; /readyz not 200 in %d of 2; %d messages sent, %d accepted, %d arrived, 0 lost, %d came again",
		h.failed.Load(), notReady, sum.Sent, sum.Accepted, sum.Arrived, sum.Repeated)
}

// wantStartRefused wants a relay that was started while its disk fails to end by
// itself and to say why.
func (s *scenario) wantStartRefused() {
	s.t.Helper()
	select {
	case <-s.relay.Ended():
		log := []byte(s.relay.LastLog())
		if s.relay.Err() == nil || (!bytes.Contains(log, []byte("no space left on device")) && !bytes.Contains(log, []byte("input/output error"))) {
			s.t.Errorf("a start on a bad disk ends with %v, want a failure that names the disk error\n%s", s.relay.Err(), log)
		}
	case <-time.After(stepTimeout):
		s.t.Error("a relay that was started on a bad disk goes on")
	}
	s.relay.kill()
}
