package core_test

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/test/relaytest"
	"blindpost/internal/test/skald/rawpeer"
	"blindpost/internal/test/util/faulty"
	"blindpost/shared/gateway"
	"blindpost/shared/queue"
)

// In these tests a handler is held up before it tells the agent about phone 1. Meanwhile other handlers end the
// connection and delete its record, and the event becomes false. The handler posts it, and then fails or dies. Its
// second run finds no record, so it cannot tell whose presence is wrong.

// overlap is a namespace on Lambda with an agent and two phones.
type overlap struct {
	*relaytest.World
	agent, phone, other *relaytest.TestConn
}

func withOverlap(t *testing.T, name string, test func(t *testing.T, o overlap)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { // a connection waits for the end of the one before it
			o := overlap{World: relaytest.Begin(t, relaytest.Distributed)}
			o.agent, o.phone = o.BothOnline()
			o.authorize(1, 2)
			o.other = o.ConnectAs(2)
			test(t, o)
		})
	})
}

func (o overlap) authorize(phones ...int) {
	var keys [][]byte
	for _, i := range phones {
		keys = append(keys, relaytest.Actors[i].Pub)
	}
	o.Frame(o.agent, rawpeer.Marshal(rawpeer.Authorize(keys...)), false)
}

// pairAgain pairs and authorises phone 1, which makes a new incarnation of the member.
func (o overlap) pairAgain() {
	token := relaytest.PairingToken(9)
	o.Frame(o.agent, rawpeer.Marshal(rawpeer.PairingStart(token, 300)), false)
	conn := o.Connect()
	o.Frame(conn, rawpeer.Marshal(relaytest.Actors[1].Auth(2, conn.Nonce, token)), false)
	o.Disconnect(conn)
	o.authorize(1, 2)
}

// holdUp runs meanwhile in another process before the next post to conn, and then calls resume.
func (o overlap) holdUp(conn *relaytest.TestConn, meanwhile func(), resume func()) {
	o.Front.Before = func(to gateway.Conn) error {
		if to == conn.ID {
			o.Front.Before = nil
			o.InOtherProcess(meanwhile)
			resume()
		}
		return nil
	}
}

// endByJobs has the jobs end a connection, as they do after a post has found it gone.
func (o overlap) endByJobs(t *testing.T, conn *relaytest.TestConn) {
	t.Helper()
	conn.Closed = true
	body := `{"g":"` + relaytest.Group + `","m":"` + relaytest.KeyOf(1) + `","c":"` + string(conn.ID) + `"}`
	o.Jobs = append(o.Jobs, queue.Job{Kind: "gone", Body: []byte(body)})
	o.RunJobs()
	o.Later(time.Second)
	if _, found := o.Item(t, relaytest.ConnItem(conn)); found {
		t.Fatal("the jobs have not deleted the connection's record")
	}
}

// stopAtTheCheck makes the next read of phone 1 call stop, which fails or panics.
func (o overlap) stopAtTheCheck(stop func() error) func() {
	return func() {
		o.OnceBefore(func(step faulty.Step) bool { return step.IsRead() && step.Touches(relaytest.MemberItem(1)) }, stop)
	}
}

func dies() error { panic("the handler dies") }

// An announcement that fails for one member is still corrected for the others, by the handler that has made it.
func TestStaleAnnouncementThatFailsForOne(t *testing.T) {
	withOverlap(t, "a disconnect", func(t *testing.T, o overlap) {
		first, second := o.agent, o.other // in the order of their keys, in which they are told
		if relaytest.KeyOf(2) < relaytest.KeyOf(0) {
			first, second = second, first
		}
		o.holdUp(first, func() {
			o.endByJobs(t, o.phone)
			o.ConnectAs(1)
		}, func() {
			o.Front.Before = func(to gateway.Conn) error {
				if to != second.ID {
					return nil
				}
				o.Front.Before = nil
				return gateway.ErrTooLarge // unlike most errors, this one is not left to a drain
			}
		})
		if err := o.TryDisconnect(o.phone); !errors.Is(err, gateway.ErrTooLarge) {
			t.Errorf("Disconnect = %v, want the error of the failed post", err)
		}
		relaytest.WantPresence(t, first, 1, relaytest.Online, relaytest.Offline, relaytest.Online)
		relaytest.WantPresence(t, second, 1, relaytest.Online)
	})
}

func TestStaleAnnouncementOfAnEndedConnection(t *testing.T) {
	for outcome, stop := range map[string]func() error{"fails": relaytest.Fails, "dies": dies} {
		// run calls a handler that must stop, and then calls it again, as a front or a queue does.
		run := func(t *testing.T, o overlap, handler func() error) {
			t.Helper()
			if outcome == "dies" {
				o.WantCrash(t, func() { _ = handler() })
			} else if err := handler(); !errors.Is(err, relaytest.ErrTrouble) {
				t.Errorf("the handler returned %v, want the injected error", err)
			}
			o.Handled("the second run", handler())
			o.Later(2 * gateway.MaxHandlerTime)
		}
		withOverlap(t, "a disconnect "+outcome, func(t *testing.T, o overlap) {
			o.holdUp(o.agent, func() {
				o.endByJobs(t, o.phone)
				o.ConnectAs(1)
			}, o.stopAtTheCheck(stop))
			run(t, o, func() error { return o.TryDisconnect(o.phone) })
			relaytest.WantPresence(t, o.agent, 1, relaytest.Online, relaytest.Offline, relaytest.Online)
		})
		withOverlap(t, "an end job "+outcome, func(t *testing.T, o overlap) {
			o.holdUp(o.agent, func() {
				o.Disconnect(o.phone)
				o.ConnectAs(1)
			}, o.stopAtTheCheck(stop))
			job := queue.Job{Kind: "end", Body: []byte(`{"c":"` + string(o.phone.ID) + `"}`)}
			run(t, o, func() error {
				job.Attempt++
				return o.Relay.Job(t.Context(), job)
			})
			relaytest.WantPresence(t, o.agent, 1, relaytest.Online, relaytest.Offline, relaytest.Online)
		})
		withOverlap(t, "an authentication "+outcome, func(t *testing.T, o overlap) {
			o.Disconnect(o.phone)
			conn := o.Connect()
			auth := relaytest.Actors[1].Auth(1, conn.Nonce, nil)
			o.holdUp(o.agent, func() { o.endByJobs(t, conn) }, o.stopAtTheCheck(stop))
			run(t, o, func() error { return o.Deliver(conn, auth, "auth") })
			relaytest.WantPresence(t, o.agent, 1, relaytest.Offline, relaytest.Online, relaytest.Offline)
		})
		// Here the record stays, but it is of a member that no longer exists.
		withOverlap(t, "the disconnect of a phone that pairs again "+outcome, func(t *testing.T, o overlap) {
			o.holdUp(o.agent, func() {
				o.pairAgain()
				o.ConnectAs(1)
			}, o.stopAtTheCheck(stop))
			run(t, o, func() error { return o.TryDisconnect(o.phone) })
			relaytest.WantPresence(t, o.agent, 1, relaytest.Online, relaytest.Offline, relaytest.Online)
		})
		// Here the removal is marked as announced by the time of the second run.
		withOverlap(t, "a revocation "+outcome, func(t *testing.T, o overlap) {
			o.holdUp(o.other, func() {
				o.Disconnect(o.phone)
				o.agent = o.ConnectAs(0)
				o.authorize(2)
				o.pairAgain()
				o.ConnectAs(1)
			}, o.stopAtTheCheck(stop))
			agent := o.agent
			run(t, o, func() error { return o.Deliver(agent, rawpeer.Authorize(relaytest.Actors[2].Pub), "list") })
			relaytest.WantPresence(t, o.other, 1, relaytest.Online, relaytest.Offline, relaytest.Online)
		})
	}
}

func isPresenceJob(j queue.Job) bool { return j.Kind == "presence" }

// Each job costs calls on AWS.
func TestOrdinaryConnectionsQueueNoPresenceJob(t *testing.T) {
	withOverlap(t, "functions", func(t *testing.T, o overlap) {
		o.Disconnect(o.phone)
		o.HangsUp(o.ConnectAs(1))
		replaced := o.ConnectAs(1)
		lost := o.ConnectAs(1)
		o.Disconnect(replaced)
		o.endByJobs(t, lost)
		o.Disconnect(lost)
		if slices.ContainsFunc(o.Jobs, isPresenceJob) {
			t.Error("a presence job is queued, want none")
		}
	})
}

// No announcement can have been false if the member has not connected again, so the job tells nobody.
func TestPresenceJobOfAMemberThatStaysAway(t *testing.T) {
	for name, leave := range map[string]func(t *testing.T, o overlap){
		"its disconnect overlaps with the jobs": func(t *testing.T, o overlap) {
			o.holdUp(o.agent, func() { o.endByJobs(t, o.phone) }, func() {})
			o.Disconnect(o.phone)
		},
		"it is revoked": func(_ *testing.T, o overlap) {
			o.authorize(2)
			o.Disconnect(o.phone)
		},
		"it pairs again": func(_ *testing.T, o overlap) {
			o.pairAgain()
			o.Disconnect(o.phone)
		},
	} {
		withOverlap(t, name, func(t *testing.T, o overlap) {
			leave(t, o)
			if !slices.ContainsFunc(o.Jobs, isPresenceJob) {
				t.Fatal("no presence job is queued")
			}
			before := o.agent.Presence(1)
			o.Later(2 * gateway.MaxHandlerTime)
			if got := o.agent.Presence(1); !slices.Equal(got, before) {
				t.Errorf("the agent has the presence events %v after the job, want %v", got, before)
			}
		})
	}
}
