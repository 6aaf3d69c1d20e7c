package conformance

import (
	"sync"
	"sync/atomic"
	"testing"

	peer "blindpost/shared/client/agentknock"
)

// restarts lists the scenarios that check that acknowledged state survives a restart or a kill.
var restarts = []scenario{
	{Name: "Restart_StateIsKept", Run: restartState, Own: &highLimits, Needs: restart},
	{Name: "Kill_AckMeansStored", Run: killStored, Own: &highLimits, Needs: kill},
	{Name: "Kill_InTheMiddleOfABurst", Run: killBurst, Own: &highLimits, Needs: kill},
	{Name: "Kill_WhatHTTPHasAnsweredHolds", Run: killHTTP, Own: &highLimits, Needs: kill},
	{Name: "Kill_PeersAtWork", Run: killWorking, Own: &highLimits, Needs: kill},
}

// A restart loses nothing, and closes connections with a code that invites a reconnect.
func restartState(t *testing.T, r *relay) {
	h, deviceConn, client, clientConn := r.connectedPair(t)
	pending, pc, px := h.startPairing(deviceConn)
	x, y := client.newExchange(), client.newExchange()
	x.publish(clientConn)
	x.deliver(deviceConn, clientConn)
	y.publish(clientConn)
	deviceConn.want(y.delivery(peer.Request))
	r.Restart(t)
	for _, e := range []*peerConn{deviceConn, clientConn, pc} {
		e.wantEnd(1001, 1012)
	}
	deviceConn = h.open(y.delivery(peer.Request))
	clientConn = client.dial()
	clientConn.wantState(x, "open", "delivered", "absent", "absent")
	x.answer(deviceConn)
	x.receive(clientConn, deviceConn)
	r.wantDialRefused(t, "a pending client", peer.ClientRole, pending.Path(), pending.Token, 403)
	pc = pending.dialPairing()
	pc.wantState(px, "open", "delivered", "absent", "absent")
	client.setState(deviceConn, "suspended")
	r.Restart(t)
	r.wantDialRefused(t, "a suspended client", peer.ClientRole, client.Path(), client.Token, 403)
	h.fid = ""
	h.registerPush()
	r.Restart(t)
	h.dial().want(peer.Frame{Type: peer.PushRegistration, State: "registered"})
}

// Each step of an exchange survives a kill -9 right after the relay has acknowledged it.
func killStored(t *testing.T, r *relay) {
	h, client, _, x := r.waitingRequest(t)
	r.Kill(t)

	deviceConn := h.open(x.delivery(peer.Request))
	deviceConn.send(x.ack(peer.Request))
	deviceConn.wantNoMoreFrames() // its ack was handled
	r.Kill(t)

	deviceConn = h.open() // the request is not delivered again
	clientConn := client.dial()
	clientConn.wantState(x, "open", "delivered", "absent", "absent")
	x.answer(deviceConn)
	r.Kill(t)

	clientConn = client.dial()
	clientConn.wantState(x, "open", "delivered", "accepted", "absent")
	clientConn.want(x.delivery(peer.Response))
	clientConn.send(x.ack(peer.Response))
	clientConn.wantNoMoreFrames()
	r.Kill(t)

	clientConn = client.dial()
	clientConn.wantState(x, "open", "delivered", "delivered", "absent")
	x.complete(clientConn)
	r.Kill(t)

	deviceConn = h.open(x.delivery(peer.Completion))
	client.setState(deviceConn, "suspended")
	r.Kill(t)

	r.wantDialRefused(t, "a suspended client", peer.ClientRole, client.Path(), client.Token, 403)
	deviceConn = h.open(x.delivery(peer.Completion))
	client.setState(deviceConn, "revoked")
	r.Kill(t)

	r.wantDialRefused(t, "a revoked client", peer.ClientRole, client.Path(), client.Token, 401, 403, 404)
	h.open()
}

// Several clients write, the relay dies: every request that was acknowledged is
// there, in the order of each client.
func killBurst(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	deviceConn := h.open()
	var clients []*testClient
	for range 4 {
		clients = append(clients, h.pair(deviceConn))
	}
	deviceConn.close()
	for range 3 {
		acked := make([][]string, len(clients))
		var count atomic.Int64
		var wg sync.WaitGroup
		for i, client := range clients {
			clientConn := client.dial()
			wg.Go(func() {
				for {
					x := client.newExchange()
					if clientConn.conn.Send(stepContext(t), x.message(peer.Request)) != nil {
						return
					}
					f, err := clientConn.frame()
					if err != nil || f.Type != peer.Ack {
						return
					}
					acked[i] = append(acked[i], x.id)
					count.Add(1)
				}
			})
		}
		eventually(t, "a burst", func() bool { return count.Load() > 50 })
		r.Kill(t)
		wg.Wait()

		deviceConn = h.dial()
		got := make(map[string][]string)
		for f := deviceConn.next("a request"); f.Type != peer.CaughtUp; f = deviceConn.next("a request") {
			if f.Type == peer.Message {
				got[f.ClientID] = append(got[f.ClientID], f.RequestID)
				deviceConn.send(peer.Frame{Type: peer.Ack, ClientID: f.ClientID, RequestID: f.RequestID, Kind: f.Kind})
			}
		}
		for i, client := range clients {
			came := got[client.ID]
			for j, id := range acked[i] {
				if j >= len(came) || came[j] != id {
					t.Fatalf("%s: request %d of %d was acknowledged and is lost, or out of order", client.name, j, len(acked[i]))
				}
			}
		}
		t.Logf("%d requests were acknowledged before the kill", count.Load())
		deviceConn.wantNoMoreFrames()
		deviceConn.close()
	}
}

// A change that an HTTP endpoint has confirmed survives a kill.
func killHTTP(t *testing.T, r *relay) {
	d := r.newDevice(r.at)
	must(t, d.Claim(stepContext(t)))
	r.Kill(t)
	h := &deviceGroup{t: t, r: r, name: "device", device: d, address: peer.NewAddress()}
	h.open()
	must(t, d.SetAddress(stepContext(t), h.address))
	r.Kill(t)
	must(t, d.SetPairing(stepContext(t), true))
	r.Kill(t)
	client := h.newClient()
	client.dialPairing() // admitted: its token is fixed
	r.Kill(t)
	r.wantDialRefused(t, "the attempt with another token", peer.ClientRole, client.PairingPath(), peer.NewToken(), 401, 409)
	client.dialPairing()
	h.registerPush()
	r.Kill(t)
	h.dial().want(peer.Frame{Type: peer.PushRegistration, State: "registered"})
	must(t, d.SetPairing(stepContext(t), false))
	r.Kill(t)
	late := h.newClient()
	r.wantDialRefused(t, "a pairing", peer.ClientRole, late.PairingPath(), late.Token, 403)
	must(t, d.Delete(stepContext(t)))
	r.Kill(t)
	r.wantDialRefused(t, "a deleted device", peer.DeviceRole, d.Path(), d.Token, 404)
	other := r.newDeviceGroup(t)
	must(t, other.device.SetAddress(stepContext(t), h.address))
}

// The library's reconnecting client (session) and device (desk) complete every exchange although the
// relay is killed four times.
func killWorking(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	deviceConn := h.open()
	client := h.pair(deviceConn)
	deviceConn.close()
	type answer struct {
		client, request string
	}
	asked := make(chan answer, 1000)
	desk := h.device.Start(t.Context(), peer.DeskOptions{OnMessage: func(in peer.Incoming) {
		if in.Kind == peer.Request {
			asked <- answer{in.ClientID, in.RequestID}
		}
	}})
	defer desk.Stop()
	go func() {
		for a := range asked {
			desk.Respond(a.client, a.request, raw(`"`+a.request+`"`))
		}
	}()
	defer close(asked)
	session := client.Start(t.Context(), peer.SessionOptions{})
	defer session.Stop()
	var wg sync.WaitGroup
	var through atomic.Int64
	stop := make(chan struct{})
	for range 4 {
		wg.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				x := session.Begin(newID(), r.payload("request"))
				payload, err := x.Response(stepContext(t))
				if err == nil && string(payload) != `"`+x.ID()+`"` {
					t.Errorf("the client got the response of another exchange")
				}
				if err == nil {
					err = x.Complete(stepContext(t), raw("null"))
				}
				if err != nil {
					t.Errorf("an exchange failed: %v", err)
					return
				}
				through.Add(1)
			}
		})
	}
	for range 4 {
		seen := through.Load()
		eventually(t, "exchanges", func() bool { return through.Load() > seen+20 || t.Failed() })
		r.Kill(t)
	}
	close(stop)
	wg.Wait()
	t.Logf("%d exchanges over %d and %d connections", through.Load(), session.Opens(), desk.Opens())
}
