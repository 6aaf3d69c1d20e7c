package relay_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/relay"
)

// The last presence event that a peer receives about a member (the last word) must be true, even if handlers
// race or die. An admission is the handling of an Auth frame. Actor 0 is the agent, and actors 1 and 2 are
// phones.

// A member is revoked while the others are being told that it is online, or offline: the
// last that they are told is offline.
func TestLastWordAboutARevokedMember(t *testing.T) {
	revoke := func(s *testRelay, agent *testConn) func() error {
		return func() error {
			s.frame(agent, marshal(authorize()), false)
			return nil
		}
	}
	t.Run("it comes", func(t *testing.T) {
		s := begin(t, distributed)
		agent, phone := s.bothOnline()
		s.disconnect(phone)
		s.front.before = func(to gateway.Conn) error {
			if to != agent.id {
				return nil
			}
			s.front.before = nil
			return revoke(s, agent)()
		}
		s.connectAs(1)
		s.deliverDisconnects()
		s.runJobs()
		wantPresence(t, agent, 1, offline)
	})
	t.Run("it goes", func(t *testing.T) {
		s := begin(t, distributed)
		agent, phone := s.bothOnline()
		wantPresence(t, agent, 1, online)
		s.onceAfter(writes(memberItem(1)), revoke(s, agent))
		s.disconnect(phone)
		s.runJobs()
		wantPresence(t, agent, 1, offline)
	})
}

// An admission dies before it has told the others. When a newer connection joins, the
// others are told ONLINE, whether the admission is delivered again, is refused because of
// its timeout, or is not delivered again at all.
func TestAdmissionThatDiesAndIsReplaced(t *testing.T) {
	for _, c := range []struct {
		name  string
		again bool
		after time.Duration
	}{
		{"delivered again", true, 0},
		{"delivered again too late", true, time.Minute},
		{"not delivered again", false, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := begin(t, distributed)
			agent, phone := s.bothOnline()
			s.disconnect(phone)
			first := s.connect()
			auth := actors[1].auth(1, first.nonce, nil)
			s.front.before = func(to gateway.Conn) error {
				if to == agent.id {
					panic("the handler dies")
				}
				return nil
			}
			s.wantCrash(t, func() { _ = s.deliver(first, auth, "auth") })
			wantPresence(t, agent, 1, online, offline)
			s.later(c.after)
			if c.again && c.after > 0 {
				s.handled("the admission again", s.deliver(first, auth, "auth"))
			}
			s.connectAs(1)
			wantPresence(t, agent, 1, offline, online)
			if c.again && c.after == 0 {
				s.handled("the admission again", s.deliver(first, auth, "auth"))
			}
			s.deliverDisconnects()
			wantPresence(t, agent, 1, online)
		})
	}
}

// makePresenceStale makes the next presence event for the agent out of date. It runs the function meanwhile in another
// process just before the event is posted, and kills the posting handler before it can reread the member and
// correct the event.
func (s *testRelay) makePresenceStale(agent *testConn, meanwhile func()) {
	s.front.before = func(to gateway.Conn) error {
		if to != agent.id {
			return nil
		}
		s.front.before = nil
		s.inOtherProcess(meanwhile)
		s.table.Before = func(step relay.Step) error {
			if step.Read && step.Touches(memberItem(1)) {
				panic("the handler dies")
			}
			return nil
		}
		return nil
	}
}

// The others are told that a member is offline when it is online again already, and the
// handler that has told them dies: the run that does its work again tells them ONLINE.
func TestLastWordOfWhoDies(t *testing.T) {
	t.Run("a disconnect", func(t *testing.T) {
		s := begin(t, distributed)
		agent, phone := s.bothOnline()
		s.makePresenceStale(agent, func() { s.connectAs(1) })
		s.wantCrash(t, func() { s.disconnect(phone) })
		wantPresence(t, agent, 1, online, offline)
		s.disconnect(phone)
		wantPresence(t, agent, 1, offline, online)
	})
	for _, reported := range []bool{false, true} {
		t.Run(fmt.Sprint("a job, the end is reported: ", reported), func(t *testing.T) {
			s := begin(t, distributed)
			agent, phone := s.bothOnline()
			phone.closed = true
			s.sendLive(agent, 1, "are you there?")
			job := s.jobs[len(s.jobs)-1]
			job.Attempt = 1
			s.makePresenceStale(agent, func() {
				if reported {
					s.disconnect(phone)
				}
				s.connectAs(1)
			})
			s.wantCrash(t, func() { _ = s.r.Job(context.Background(), job) })
			wantPresence(t, agent, 1, online, offline)
			job.Attempt = 2
			s.handled("the job again", s.r.Job(context.Background(), job))
			wantPresence(t, agent, 1, offline, online)
		})
	}
	t.Run("a disconnect, who comes, goes and comes", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { // an end waits for that of the connection before
			s := begin(t, distributed)
			agent, phone := s.bothOnline()
			s.makePresenceStale(agent, func() {
				s.disconnect(s.connectAs(1))
				s.connectAs(1)
			})
			s.wantCrash(t, func() { s.disconnect(phone) })
			wantPresence(t, agent, 1, online, offline)
			s.disconnect(phone)
			wantPresence(t, agent, 1, offline, online)
		})
	})
	comesAndGoes := func(s *testRelay, agent *testConn) {
		s.connectAs(1).closed = true
		s.sendLive(agent, 1, "are you there?")
		s.runJobs()
	}
	revoked := func(s *testRelay, agent *testConn) { s.frame(agent, marshal(authorize()), false) }
	for _, c := range []struct {
		name      string
		after     time.Duration
		meanwhile func(s *testRelay, agent *testConn)
	}{
		{"an admission", 0, comesAndGoes},
		{"an admission of a member that is revoked meanwhile", 0, revoked},
		{"the same that comes again too late", time.Minute, revoked},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := begin(t, distributed)
			agent, phone := s.bothOnline()
			s.disconnect(phone)
			first := s.connect()
			auth := actors[1].auth(1, first.nonce, nil)
			s.makePresenceStale(agent, func() { c.meanwhile(s, agent) })
			s.wantCrash(t, func() { _ = s.deliver(first, auth, "auth") })
			wantPresence(t, agent, 1, offline, online)
			s.later(c.after)
			s.handled("the admission again", s.deliver(first, auth, "auth"))
			wantPresence(t, agent, 1, online, offline)
			s.deliverDisconnects()
			wantPresence(t, agent, 1, online, offline)
		})
	}
}

// A phone that was revoked has paired again and is online before the others were told that
// it was offline: the last that they are told is online.
func TestLastWordAboutAMemberThatIsPairedAgain(t *testing.T) {
	s := begin(t, distributed)
	agent, phone, pairing := s.connectAllRoles()
	s.disconnect(pairing)
	s.frame(agent, marshal(authorize(actors[1].pub, actors[2].pub)), false)
	other := s.connectAs(2)
	s.front.before = func(to gateway.Conn) error {
		if to != other.id {
			return nil
		}
		s.front.before = nil
		s.inOtherProcess(func() {
			s.disconnect(phone)
			s.disconnect(agent)
			agent = s.connectAs(0)
			s.frame(agent, marshal(pairingStart(pairingToken(9), 300)), false)
			again := s.connect()
			s.frame(again, marshal(actors[1].auth(2, again.nonce, pairingToken(9))), false)
			s.disconnect(again)
			s.frame(agent, marshal(authorize(actors[1].pub, actors[2].pub)), false)
			s.connectAs(1)
		})
		return nil
	}
	s.frame(agent, marshal(authorize(actors[2].pub)), false)
	if s.front.before != nil {
		t.Fatal("the others are not told")
	}
	s.runJobs()
	wantPresence(t, other, 1, online)
}

// A front fails to post what a member is to be told of another one: it is told later, and
// nothing overtakes it.
func TestNoticeThatCannotBePosted(t *testing.T) {
	test := func(t *testing.T, s *testRelay) {
		agent, phone := s.bothOnline()
		s.frame(agent, marshal(authorize(actors[1].pub, actors[2].pub)), false)
		failsOnce := func() {
			s.front.before = func(to gateway.Conn) error {
				if to != phone.id {
					return nil
				}
				s.front.before = nil
				return errTrouble
			}
		}
		failsOnce()
		other := s.connectAs(2)
		s.sendStored(other, 1, "behind it")
		s.later(5 * time.Second)
		wantPresence(t, phone, 2, online)
		if len(phone.got) < 2 || phone.got[len(phone.got)-2].GetPresenceEvent() == nil {
			t.Error("the message has overtaken what was to be told before it")
		}
		wantReceived(t, phone, "behind it")
		failsOnce()
		s.disconnect(other)
		s.later(5 * time.Second)
		wantPresence(t, phone, 2, online, offline)
		if s.front.before != nil {
			t.Error("no post has failed")
		}
	}
	inBothModes(t, test)
}

// One member cannot be told: the others are, and the handler fails, so that it or the end
// of its connection tells that one too.
func TestAnnouncementThatFailsForOne(t *testing.T) {
	s := begin(t, distributed)
	agent, phone := s.bothOnline()
	s.frame(agent, marshal(authorize(actors[1].pub, actors[2].pub)), false)
	// The phone drains again, so what it is to be told waits in its mailbox.
	s.front.before = func(gateway.Conn) error { return errTrouble }
	s.sendStored(agent, 1, "hello")
	s.front.before = nil
	other := s.connect()
	auth := actors[2].auth(1, other.nonce, nil)
	s.onceBefore(writes(memberItem(1)), fails)
	if err := s.deliver(other, auth, "auth"); !errors.Is(err, errTrouble) {
		t.Errorf("the admission ends with %v; want errTrouble", err)
	}
	wantPresence(t, agent, 2, online)
	s.handled("the admission again", s.deliver(other, auth, "auth"))
	s.later(5 * time.Second)
	wantPresence(t, phone, 2, online)
	wantReceived(t, phone, "hello")
}

// An admission fails in one process before it has told the others, and the front closes
// the connection. The next one comes before that end is handled: the others are told.
func TestAdmissionThatFailsAndIsReplaced(t *testing.T) {
	s := begin(t)
	agent, phone := s.bothOnline()
	s.disconnect(phone)
	first := s.connect()
	s.front.before = func(to gateway.Conn) error {
		if to == first.id {
			return errTrouble
		}
		return nil
	}
	if err := s.deliver(first, actors[1].auth(1, first.nonce, nil), "auth"); !errors.Is(err, errTrouble) {
		t.Errorf("the admission ends with %v; want errTrouble", err)
	}
	s.front.before = nil
	first.closed = true
	s.connectAs(1)
	s.disconnect(first)
	wantPresence(t, agent, 1, offline, online)
	s.connectAs(1)
	s.deliverDisconnects()
	wantPresence(t, agent, 1, offline, online)
}

// The front fails to post the answer of an Authorize that revokes a phone: the others hear
// that the phone is offline.
func TestRevocationWhoseAnswerFails(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *testRelay) {
		agent, _ := s.bothOnline()
		s.frame(agent, marshal(authorize(actors[1].pub, actors[2].pub)), false)
		other := s.connectAs(2)
		s.front.before = func(to gateway.Conn) error {
			if to == agent.id {
				return errTrouble
			}
			return nil
		}
		if err := s.deliver(agent, authorize(actors[2].pub), "list"); !errors.Is(err, errTrouble) {
			t.Errorf("the Authorize ends with %v; want errTrouble", err)
		}
		s.front.before = nil
		s.disconnect(agent)
		s.deliverDisconnects()
		wantPresence(t, other, 1, offline)
	})
}

// A member that is replaced again and again stays online all the time. The ends of the connections
// before, which come late, are not taken for ends of the member.
func TestLateEndsOfReplacedConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := begin(t, distributed)
		agent, phone := s.bothOnline()
		lines := []*testConn{phone, s.connectAs(1), s.connectAs(1), s.connectAs(1)}
		before := len(agent.got)
		for _, l := range lines[:3] {
			s.disconnect(l)
		}
		if more := agent.got[before:]; len(more) != 0 {
			t.Errorf("the agent is told %v; want nothing", more)
		}
	})
}
