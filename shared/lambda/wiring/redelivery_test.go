package wiring_test

import (
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/test/emulator/inprocess"
	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/dialect/skald/skaldpb"
)

// lostBatch loses the result of one batch that has succeeded, so that SQS delivers the batch again.
type lostBatch struct {
	armed atomic.Bool
}

func (b *lostBatch) onInvoke(i *inprocess.Invocation) ([]byte, error) {
	if !b.armed.Load() {
		return i.Run()
	}
	if len(i.Batch) < 2 {
		time.Sleep(time.Second) // lets the following frames gather in the queue
		return i.Run()
	}
	b.armed.Store(false)
	_, err := i.Run()
	return nil, errors.Join(err, errors.New("the result was lost"))
}

// run puts the frames of send into one batch, and returns between its two deliveries.
func (b *lostBatch) run(t *testing.T, sender *textPeer, send func()) {
	t.Helper()
	ignored := &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_PresenceList{PresenceList: &skaldpb.PresenceList{}}}
	time.Sleep(time.Minute)
	b.armed.Store(true)
	sender.send(ignored)
	time.Sleep(100 * time.Millisecond)
	send()
	sender.send(ignored) // the last frame of a batch may run twice
	time.Sleep(5 * time.Second)
	if b.armed.Load() {
		t.Fatal("the frames were delivered singly, want a batch")
	}
}

// A phone without acknowledged delivery sends a batch to the agent, which reconnects before SQS delivers that batch
// again. No message may be stored twice, and no live message may reach the new connection.
func TestRedeliveredBatchRepeatsNoMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var batch lostBatch
		h := openInBubble(t, inprocess.Options{OnInvoke: batch.onInvoke})
		agentKey, phoneKey := newIdentity("agent"), newIdentity("phone")
		h.pair(h.agent(agentKey), phoneKey)
		phone := h.client(phoneKey, agentKey.Namespace())
		batch.run(t, phone, func() {
			phone.message(agentKey, "live", true)
			phone.message(agentKey, "1", false)
			phone.message(agentKey, "2", false)
		})
		agent := h.agent(agentKey)
		time.Sleep(2 * time.Minute)
		if got, want := agent.messagesSoFar(), "1 2"; got != want {
			t.Errorf("the agent's new connection got %q, want %q", got, want)
		}
	})
}

// Plain Skald answers have no ids, so a client would take a repeated answer for that of a later frame.
func TestRedeliveredBatchRepeatsNoAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var batch lostBatch
		h := openInBubble(t, inprocess.Options{OnInvoke: batch.onInvoke})
		agent := h.agent(newIdentity("agent"))
		batch.run(t, agent, func() {
			agent.message(newIdentity("unknown"), "to an unknown peer", true)
			agent.send(rawpeer.PresenceRequest())
		})
		time.Sleep(2 * time.Minute)
		agent.send(rawpeer.PairingStop())
		var got []string
		for f := agent.read(); f.GetPairingStopOk() == nil; f = agent.read() {
			if f.GetPresenceList() != nil {
				got = append(got, "PresenceList")
			} else {
				got = append(got, f.GetError().GetCode())
			}
		}
		if want := []string{"not_found", "PresenceList"}; !slices.Equal(got, want) {
			t.Errorf("the agent got the answers %q, want %q", got, want)
		}
	})
}
