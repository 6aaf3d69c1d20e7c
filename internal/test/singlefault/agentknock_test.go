//go:build aws

package singlefault

import (
	"context"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/test/emulator/inprocess"
	"blindpost/internal/test/util/faultinjector"
	"blindpost/shared/client/agentknock"
	"blindpost/shared/gateway"
)

const (
	request    = `"` + private + ` request"`
	response   = `"` + private + ` response"`
	completion = `"` + private + ` completion"`
)

// agentknockRelay serves the HTTP API in memory, beside the WebSocket API.
func (c *cloud) agentknockRelay() *agentknock.Relay {
	transport := c.api.Client().Transport.(*http.Transport)
	if c.isBehindFront() { // it serves both
		return &agentknock.Relay{URL: c.api.URL(), DialContext: transport.DialContext}
	}
	const endpoints = "localhost:80"
	pipes := faultinjector.NewPipes()
	c.Cleanup(pipes.Crash)
	server := &http.Server{Handler: c.stack.EndpointsAPI(edge), ReadHeaderTimeout: time.Minute}
	go func() { _ = server.Serve(pipes) }() // it ends with the listener
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		if address == endpoints {
			return pipes.Dial()
		}
		return transport.DialContext(ctx, network, address)
	}
	return &agentknock.Relay{URL: c.api.URL(), HTTP: "http://" + endpoints, TLS: transport.TLSClientConfig, DialContext: dial}
}

// pairedDevice returns a sleeping device and its client, which is not connected.
func (c *cloud) pairedDevice() (*agentknock.Device, *agentknock.Client) {
	relay := c.agentknockRelay()
	device := agentknock.NewDevice(relay, time.Now())
	device.ID = device.ID[:10] + "0000000000000000" // the time of its sweep depends on the id
	client := agentknock.NewClient(relay, agentknock.NewAddress(), time.Now())
	client.DeviceID = device.ID
	c.must(device.Claim(c.ctx))
	c.must(device.SetAddress(c.ctx, client.AddressID))
	session := client.Start(c.ctx, agentknock.SessionOptions{Pairing: true})
	desk := c.answer(device, client, session.Begin(client.ID, []byte(request)))
	c.must(desk.SetClientState(c.ctx, client.ID, "active"))
	session.Stop()
	desk.Stop()
	c.settle()
	c.must(device.SetPush(c.ctx, private+"AbCdEfGhIjKlMnO"))
	return device, client
}

// answer connects the device, and finishes an exchange that the client has begun.
func (c *cloud) answer(device *agentknock.Device, client *agentknock.Client, x *agentknock.Exchange) *agentknock.Desk {
	var atDevice received
	desk := device.Start(c.ctx, agentknock.DeskOptions{OnMessage: func(in agentknock.Incoming) { atDevice.add(string(in.Payload)) }})
	c.Cleanup(desk.Stop)
	c.await("the request", func() bool { return atDevice.has(request) })
	desk.Respond(client.ID, x.ID(), []byte(response))
	ctx, cancel := context.WithTimeout(c.ctx, c.patience)
	defer cancel()
	if got, err := x.Response(ctx); err != nil || string(got) != response {
		c.Fatalf("Response = %s, %v, want %s", got, err, response)
	}
	c.must(x.Complete(ctx, []byte(completion)))
	c.wantExactly(&atDevice, request, completion)
	return desk
}

// A request wakes a sleeping device, which answers it.
func agentknockExchange(c *cloud) {
	device, client := c.pairedDevice()
	c.faults.begin()
	session := client.Start(c.ctx, agentknock.SessionOptions{})
	c.Cleanup(session.Stop)
	x := session.Begin(agentknock.NewID(time.Now()), []byte(request))
	c.must(x.Accepted(c.ctx))
	c.await("the device's push", func() bool { return c.fcm.Load() > 0 })
	c.answer(device, client, x)
	c.await("the deletion of the payloads", func() bool { return c.items("Agentknock payload") == 0 })
}

// A device deletes itself, which ends the session of its client.
func agentknockDeletion(c *cloud) { c.deleteDevice() }

func (c *cloud) deleteDevice() *agentknock.Session {
	device, client := c.pairedDevice()
	session := client.Start(c.ctx, agentknock.SessionOptions{})
	c.Cleanup(session.Stop)
	c.settle()
	c.faults.begin()
	if device.Delete(c.ctx) != nil {
		_ = device.Delete(c.ctx) // this is refused if the first call has deleted the device
	}
	c.await("the end of the client's session", func() bool { return session.Err() != nil })
	c.await("the deletion of the items", func() bool { return c.items("member")+c.items("Agentknock client") == 0 })
	return session
}

// The function connect deletes a device, so its role must allow the post that tells the client why it is closed.
func TestDefaultStackTellsTheClientOfADeletedDevice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		err := startCloud(t, inprocess.Options{}, injection{}).deleteDevice().Err()
		if agentknock.CodeOf(err) != int(gateway.CloseRevoked) {
			t.Errorf("the session ended with %v, want the close code %d", err, gateway.CloseRevoked)
		}
	})
}

// The function connect applies the quota, so its role must let it see that a listed connection has ended.
func TestDefaultStackAdmitsAClientAfterALostDisconnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCloud(t, inprocess.Options{Env: []string{"BLINDPOST_QUOTA=connections=1"}}, injection{})
		device, client := c.pairedDevice()
		lost := client.Start(c.ctx, agentknock.SessionOptions{})
		c.settle()
		c.dropDisconnects.Store(true)
		lost.Stop()
		c.settle()
		c.dropDisconnects.Store(false)

		session := client.Start(c.ctx, agentknock.SessionOptions{})
		c.Cleanup(session.Stop)
		c.answer(device, client, session.Begin(agentknock.NewID(time.Now()), []byte(request)))
	})
}
