package conformance

import (
	"fmt"
	"testing"
	"time"

	"blindpost/internal/test/util/tcpproxy"
	peer "blindpost/shared/client/agentknock"
)

// deviceGroup is a device with an address, and the clients that pair with it.
type deviceGroup struct {
	t       *testing.T
	r       *relay
	name    string
	device  *peer.Device
	address string
	fid     string // "" for no push registration
}

// newDevice makes a device that the relay does not know.
func (r *relay) newDevice(at *peer.Relay) *peer.Device {
	d := peer.NewDevice(at, time.Now())
	r.secrets.AddToken("a device token", d.Token)
	return d
}

// newDeviceGroup claims a device, gives it an address and turns pairing on.
func (r *relay) newDeviceGroup(t *testing.T) *deviceGroup {
	t.Helper()
	h := &deviceGroup{t: t, r: r, name: fmt.Sprintf("device%d", r.serial.Add(1)), device: r.newDevice(r.at), address: peer.NewAddress()}
	must(t, h.device.Claim(stepContext(t)))
	must(t, h.device.SetAddress(stepContext(t), h.address))
	must(t, h.device.SetPairing(stepContext(t), true))
	return h
}

// must fails the test for an error.
func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// registerPush gives the device a push registration.
func (h *deviceGroup) registerPush() {
	h.t.Helper()
	h.fid = "fid-" + peer.TokenOf(12)
	must(h.t, h.device.SetPush(stepContext(h.t), h.fid))
}

// dial connects the device, through a proxy if one is given. It reads no frame.
func (h *deviceGroup) dial(over ...*tcpproxy.Proxy) *peerConn {
	h.t.Helper()
	device := *h.device
	if len(over) > 0 {
		device.Relay = h.r.over(over[0])
	}
	conn, err := device.Dial(stepContext(h.t), peer.Options{})
	if err != nil {
		h.t.Fatalf("failed to connect device %s: %v", h.name, err)
	}
	return h.r.newPeerConn(h.t, h.name, peer.DeviceRole, conn)
}

// open connects the device, and expects exactly these waiting frames before caught_up.
func (h *deviceGroup) open(waiting ...peer.Frame) *peerConn {
	h.t.Helper()
	deviceConn := h.dial()
	deviceConn.wantOpening(h.fid != "", waiting...)
	return deviceConn
}

func (e *peerConn) wantOpening(registered bool, waiting ...peer.Frame) {
	e.t.Helper()
	state := "missing"
	if registered {
		state = "registered"
	}
	e.want(peer.Frame{Type: peer.PushRegistration, State: state})
	e.want(waiting...)
	e.want(peer.Frame{Type: peer.CaughtUp})
}

// testClient is a client of a deviceGroup.
type testClient struct {
	*peer.Client
	group *deviceGroup
	name  string
}

// newClient makes a client that the relay does not know.
func (h *deviceGroup) newClient() *testClient {
	client := &testClient{peer.NewClient(h.r.at, h.address, time.Now()), h, fmt.Sprintf("client%d", h.r.serial.Add(1))}
	client.DeviceID = h.device.ID
	h.r.secrets.AddToken("a client token", client.Token)
	return client
}

// wrapConn turns the result of a dial into a peerConn, or fails the test.
func (client *testClient) wrapConn(conn *peer.Conn, err error) *peerConn {
	client.group.t.Helper()
	if err != nil {
		client.group.t.Fatalf("failed to connect client %s: %v", client.name, err)
	}
	e := client.group.r.newPeerConn(client.group.t, client.name, peer.ClientRole, conn)
	e.barrier.ClientID = client.ID
	return e
}

// dial opens an authenticated connection.
func (client *testClient) dial(over ...*tcpproxy.Proxy) *peerConn {
	client.group.t.Helper()
	dialer := *client.Client
	if len(over) > 0 {
		dialer.Relay = client.group.r.over(over[0])
	}
	return client.wrapConn(dialer.Dial(stepContext(client.group.t), peer.Options{}))
}

// dialPairing opens an initial-pairing connection.
func (client *testClient) dialPairing() *peerConn {
	client.group.t.Helper()
	e := client.wrapConn(client.DialPairing(stepContext(client.group.t), peer.Options{}))
	e.barrier = peer.Frame{Type: peer.Resume, ClientID: client.ID, RequestID: client.ID}
	return e
}

// stateFrame is what the relay says about the client's state.
func (client *testClient) stateFrame(state string) peer.Frame {
	return peer.Frame{Type: peer.ClientState, ClientID: client.ID, State: state}
}

// setState makes the device set the client's state.
func (client *testClient) setState(deviceConn *peerConn, state string) {
	client.group.t.Helper()
	delete(deviceConn.seen, keyOf(client.stateFrame(state)))
	deviceConn.send(peer.Frame{Type: peer.SetClientState, ClientID: client.ID, State: state})
	deviceConn.want(client.stateFrame(state))
}

// startPairing brings a client as far as being pending: its request is with the device.
// The connection stays open.
func (h *deviceGroup) startPairing(deviceConn *peerConn) (*testClient, *peerConn, *testExchange) {
	h.t.Helper()
	client := h.newClient()
	deviceConn.mayGet(client.stateFrame("pending"))
	clientConn := client.dialPairing()
	x := client.pairing()
	x.publish(clientConn)
	x.deliver(deviceConn, clientConn)
	return client, clientConn, x
}

// pair runs a whole initial pairing, and returns the active client.
func (h *deviceGroup) pair(deviceConn *peerConn) *testClient {
	h.t.Helper()
	client, clientConn, x := h.startPairing(deviceConn)
	client.setState(deviceConn, "active")
	x.answer(deviceConn)
	x.receive(clientConn, deviceConn)
	x.complete(clientConn)
	x.finish(deviceConn, clientConn)
	clientConn.close()
	return client
}

// connectedPair returns a device and an active client, each with its connection.
func (r *relay) connectedPair(t *testing.T) (h *deviceGroup, deviceConn *peerConn, client *testClient, clientConn *peerConn) {
	t.Helper()
	h = r.newDeviceGroup(t)
	deviceConn = h.open()
	client = h.pair(deviceConn)
	return h, deviceConn, client, client.dial()
}

// waitingRequest returns a connected client whose request waits for an offline device.
func (r *relay) waitingRequest(t *testing.T) (h *deviceGroup, client *testClient, clientConn *peerConn, x *testExchange) {
	t.Helper()
	h, deviceConn, client, clientConn := r.connectedPair(t)
	deviceConn.close()
	x = client.newExchange()
	x.publish(clientConn)
	return h, client, clientConn, x
}
