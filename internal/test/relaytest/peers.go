package relaytest

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
	"blindpost/shared/relay"
)

// This file has what the actors do in several steps, such as pairing.

// ConnectAllRoles connects an agent, an authorised client and a client that has just paired.
func (s *World) ConnectAllRoles() (agent, client, pairing *TestConn) {
	pair := func(i int) *TestConn {
		token := PairingToken(i)
		s.Frame(agent, rawpeer.Marshal(rawpeer.PairingStart(token, 300)), false)
		l := s.Connect()
		s.Frame(l, rawpeer.Marshal(Actors[i].Auth(2, l.Nonce, token)), false)
		return l
	}
	agent = s.Connect()
	s.Frame(agent, rawpeer.Marshal(Actors[0].Auth(0, agent.Nonce, nil)), false)
	s.Disconnect(pair(1))
	s.Frame(agent, rawpeer.Marshal(rawpeer.Authorize(Actors[1].Pub)), false)
	client = s.Connect()
	s.Frame(client, rawpeer.Marshal(Actors[1].Auth(1, client.Nonce, nil)), false)
	pairing = pair(2)
	for _, l := range []*TestConn{agent, client, pairing} {
		if len(l.Got) == 0 || l.Got[0].GetAuthOk() == nil || l.Closed {
			s.Fault("a member of the household is not connected")
		}
	}
	s.Frame(agent, rawpeer.Marshal(rawpeer.PairingStart(PairingToken(0), 300)), false) // one more window
	return agent, client, pairing
}

// BothOnline connects an agent and a paired phone.
func (s *World) BothOnline() (agent, phone *TestConn) {
	agent, phone, pairing := s.ConnectAllRoles()
	s.Disconnect(pairing)
	s.DeliverDisconnects()
	return agent, phone
}

// ConnectAs connects and authenticates an actor: 0 is the agent, and the others are phones.
func (s *World) ConnectAs(i int) *TestConn {
	conn := s.Connect()
	s.Frame(conn, rawpeer.Marshal(Actors[i].Auth(min(i, 1), conn.Nonce, nil)), false)
	return conn
}

// TryConnectAs authenticates an actor on a new connection, and returns the handler's error.
func (s *World) TryConnectAs(i int) (*TestConn, error) {
	l := s.Connect()
	return l, s.Deliver(l, Actors[i].Auth(min(i, 1), l.Nonce, nil), "auth of "+string(l.ID))
}

// ConnectAcking connects and authenticates an actor that uses acknowledged delivery.
func (s *World) ConnectAcking(i int) *TestConn {
	l := s.Connect()
	auth := Actors[i].Auth(min(i, 1), l.Nonce, nil)
	auth.GetAuth().Acks = true
	s.Frame(l, rawpeer.Marshal(auth), false)
	return l
}

// Pairs pairs phone i, closes its pairing connection and authorises it.
func (s *World) Pairs(agent *TestConn, i int) {
	token := PairingToken(i)
	s.Frame(agent, rawpeer.Marshal(rawpeer.PairingStart(token, 300)), false)
	l := s.Connect()
	s.Frame(l, rawpeer.Marshal(Actors[i].Auth(2, l.Nonce, token)), false)
	s.Disconnect(l)
	s.Frame(agent, rawpeer.Marshal(rawpeer.Authorize(Actors[i].Pub)), false)
}

// TryDisconnect delivers a Disconnect whose handler may fail.
func (s *World) TryDisconnect(l *TestConn) error {
	l.Closed = true
	err := s.Relay.Disconnect(context.Background(), gateway.DisconnectEvent{Conn: l.ID, At: s.Now})
	l.Disconnected = true
	return err
}

// SendStored sends an actor a message that the relay keeps until it is delivered.
func (s *World) SendStored(conn *TestConn, to int, text string) {
	s.Frame(conn, rawpeer.Marshal(rawpeer.Message(Actors[to].Pub, []byte(text), false)), false)
}

// SendLive sends an actor a message that the relay drops if the actor is offline.
func (s *World) SendLive(conn *TestConn, to int, text string) {
	s.Frame(conn, rawpeer.Marshal(rawpeer.Message(Actors[to].Pub, []byte(text), true)), false)
}

// Deliver delivers a frame with the given id, so that a test can redeliver it, and returns the
// handler's error.
func (s *World) Deliver(conn *TestConn, f *skaldpb.RelayFrame, id string) error {
	data, err := proto.Marshal(f)
	if err != nil {
		return err
	}
	_, err = s.Relay.Frame(context.Background(), gateway.FrameEvent{Conn: conn.ID, ID: id, Data: data, At: s.Now})
	return err
}

// ConfirmAll confirms messages until no more are posted.
func (s *World) ConfirmAll(l *TestConn) {
	for rounds := 0; len(l.Marks) > 0 && rounds < 1000; rounds++ {
		s.Confirm(l, len(l.Marks))
	}
}

// AnswersPings advances the clock by two minutes, marks the peer as active, and runs the activity check.
func (s *World) AnswersPings(l *TestConn) {
	s.Now = s.Now.Add(2 * time.Minute)
	l.Active = s.Now
	s.RunJobs()
}

// ReconnectWithBacklog sets up a phone that sends three messages, closes and reconnects at once. The relay has handled none
// of them when the new connection sends a fourth, in its own goroutine. To keep the order, that handler waits
// up to three seconds for the old connection to end. The channel handled receives the time that the handler
// took.
func ReconnectWithBacklog(t *testing.T) (s *World, agent, first, second *TestConn, handled chan time.Duration) {
	// The rate limit is off, because it would add a table write for each message.
	s = Begin(t, Distributed, func(o *relay.Options) { o.Limits.MessagesPerMinute = 0 })
	agent, first = s.BothOnline()
	for _, words := range []string{"one", "two", "three"} {
		s.Write(first, rawpeer.Message(Actors[0].Pub, []byte(words), false))
	}
	first.Closed = true
	second = s.ConnectAs(1)
	handled = make(chan time.Duration, 1)
	go func() {
		began := time.Now()
		s.SendStored(second, 0, "four")
		handled <- time.Since(began)
	}()
	synctest.Wait()
	return s, agent, first, second, handled
}
