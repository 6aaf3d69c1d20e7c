package agentknock

import (
	"fmt"
	"net/http"
	"testing"

	peer "blindpost/shared/client/agentknock"
	"blindpost/shared/gateway"
)

// setStatesInBatch handles one batch of set_client_state frames, and returns it as the queue would deliver it again.
func (p *phone) setStatesInBatch(states ...string) []gateway.FrameEvent {
	p.t.Helper()
	var batch []gateway.FrameEvent
	for i, state := range states {
		f := peer.Frame{Type: peer.SetClientState, ClientID: p.exchanges[0].client, State: state}
		e := gateway.FrameEvent{Conn: p.conn, ID: fmt.Sprint("batch", i), Data: f.Encode(), Text: true, At: p.now, Followed: i < len(states)-1}
		p.handleInNewProcess(e)
		e.Redelivered = true
		batch = append(batch, e)
	}
	p.read()
	return batch
}

func (p *phone) handleInNewProcess(events ...gateway.FrameEvent) {
	p.t.Helper()
	p.relay, p.knock = p.process()
	for _, e := range events {
		if _, err := p.relay.Frame(p.t.Context(), e); err != nil {
			p.t.Fatalf("Frame(%s) = %v, want nil", e.Data, err)
		}
	}
	p.settle()
}

// The second invocation dies too, after the first frame.
func TestRedeliveredBatchKeepsClientSuspended(t *testing.T) {
	p := newPhone(t, true)
	batch := p.setStatesInBatch(stateActive, stateSuspended)
	p.handleInNewProcess(batch[0])
	res, err := p.relay.Connect(t.Context(), gateway.ConnectEvent{
		Conn: "suspended", Path: p.scenario.client.path, At: p.now,
		Header: http.Header{"Authorization": {"Bearer " + p.scenario.client.token}},
	})
	if err != nil || res.Status != http.StatusForbidden {
		t.Errorf("Connect of the suspended client = %d, %v (accepted: %t), want 403", res.Status, err, res.Accepted())
	}
}

func TestRedeliveredBatchKeepsActiveClientConnected(t *testing.T) {
	p := newPhone(t, true)
	batch := p.setStatesInBatch(stateSuspended, stateActive)
	client := p.dial(p.scenario.client.path, p.scenario.client.token)
	p.handleInNewProcess(batch...)
	if c := p.conns[client]; c.closed {
		t.Errorf("the redelivery closed the active client's connection with %d, want it open", c.code)
	}
}

// INVALID_CLIENT_STATE names no client, so the device would take it for the answer to its current operation.
func TestRedeliveredBatchRefusesNoAcceptedState(t *testing.T) {
	p := newPhone(t, true)
	batch := p.setStatesInBatch(stateSuspended, stateRevoked)
	p.handleInNewProcess(batch...)
	p.wants("after the redelivery", peer.ClientState)
}
