//go:build aws

package singlefault

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/test/emulator/inprocess"
	"blindpost/shared/client/agentknock"
	"blindpost/shared/lambda/wiring"
	"blindpost/shared/table"
	"blindpost/shared/table/mem"
)

// In these scenarios an Agentknock device dials once, as a phone does that the system puts to sleep again. Its upgrade
// can fail after the relay has recorded it as connected, and no front reports the end of such a connection.

// oneDial is a sleeping device and the session of its client.
type oneDial struct {
	*cloud
	device  *agentknock.Device
	session *agentknock.Session
	// atDevice lists the ids of the requests that the device has received.
	atDevice received
}

func (c *cloud) newOneDial() *oneDial {
	device, client := c.pairedDevice()
	session := client.Start(c.ctx, agentknock.SessionOptions{})
	c.Cleanup(session.Stop)
	c.settle()
	return &oneDial{cloud: c, device: device, session: session}
}

// ask sends a request, and returns its id once the relay has accepted it.
func (d *oneDial) ask() string {
	x := d.session.Begin(agentknock.NewID(time.Now()), []byte(request))
	d.must(x.Accepted(d.ctx))
	return x.ID()
}

// dial connects the device, which then acknowledges each request. Only this attempt can have a fault.
func (d *oneDial) dial() (*agentknock.Conn, error) {
	d.faults.begin()
	conn, err := d.device.Dial(d.ctx, agentknock.Options{})
	d.faults.end()
	if err != nil {
		return nil, err
	}
	d.Cleanup(conn.Drop)
	d.start(func(ctx context.Context) { d.acknowledge(ctx, conn) })
	return conn, nil
}

func (d *oneDial) acknowledge(ctx context.Context, conn *agentknock.Conn) {
	for {
		f, err := conn.Next(ctx)
		if err != nil {
			return
		}
		if f.Type == agentknock.Message {
			d.atDevice.add(f.RequestID)
			// If the connection has ended, wantServed reports that.
			_ = conn.Send(ctx, agentknock.Frame{Type: agentknock.Ack, ClientID: f.ClientID, RequestID: f.RequestID, Kind: f.Kind})
		}
	}
}

// wantServed checks that a device which has connected gets these requests, stays connected, and gets no further push.
func (d *oneDial) wantServed(conn *agentknock.Conn, requests ...string) {
	d.Helper()
	pushes := d.fcm.Load()
	d.wantExactly(&d.atDevice, requests...)
	d.finally(func() {
		select {
		case <-conn.Done():
			d.Error("the device's connection has ended, want it to stay open")
		default:
		}
		if got := d.fcm.Load(); got != pushes {
			d.Errorf("the connected device got %d pushes, want none", got-pushes)
		}
	})
}

// A request comes after the device's attempt.
func requestAfterOneDial(c *cloud) {
	d := c.newOneDial()
	conn, err := d.dial()
	id := d.ask()
	if err == nil {
		d.wantServed(conn, id)
		return
	}
	c.await("the device's push", func() bool { return c.fcm.Load() > 0 })
}

// A request wakes the device, and is still waiting when the device makes its attempt.
func requestBeforeOneDial(c *cloud) {
	d := c.newOneDial()
	id := d.ask()
	c.settle()
	conn, err := d.dial()
	if err == nil {
		d.wantServed(conn, id)
		return
	}
	if !d.isRecordedAsConnected() {
		d.ask() // the relay knows of no attempt, so only a new request causes another push
	}
	c.await("the device's second push", func() bool { return c.fcm.Load() > 1 })
}

// isRecordedAsConnected reports whether the item of the device, which is the only member, names a connection.
func (d *oneDial) isRecordedAsConnected() (found bool) {
	d.must(d.stack.Table.(*mem.Table).Scan(d.ctx, func(item table.Item) error {
		if inprocess.KindOf(item.Key) == "member" {
			found = item.Attrs["conn"].Str() != ""
		}
		return nil
	}))
	return found
}

// The relay must not mistake an upgrade that is slow for one that has failed.
func TestDefaultStackKeepsADeviceThatConnectsSlowly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var dialing atomic.Bool
		slowConnect := func(_ context.Context, call inprocess.Call, do func() error) error {
			if dialing.Load() && call.Process.Function == wiring.Connect {
				time.Sleep(800 * time.Millisecond)
			}
			return do()
		}
		c := startCloud(t, inprocess.Options{IdleLife: warm, OnCall: slowConnect}, injection{})
		d := c.newOneDial()
		dialing.Store(true)
		began := time.Now()
		conn, err := d.dial()
		c.must(err)
		if took := time.Since(began); took < 5*time.Second {
			t.Fatalf("the upgrade took %v, want at least 5 s", took)
		}
		d.wantServed(conn, d.ask())
		c.checkAfterRetries()
	})
}
