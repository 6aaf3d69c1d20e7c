package scenarios

import (
	"bytes"
	"testing"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/admin"
)

// An id that leaves the setting admitted is closed and refused. Its phones and messages stay for when it is back.
func TestRemoved_IsShutOutAndKeepsItsData(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.setAdmission("open")
		h, agent := w.namespaceWith(1)
		_, unlisted := w.namespaceWith(0)
		msg := w.message(50)
		agent.post(h.phones[0], msg)
		w.setAdmission("ask", id(h))
		agent.wantNothing()

		w.setAdmission("ask")
		agent.wantEnd(gateway.ClosePolicy)
		unlisted.wantNothing()
		h.agent.authenticate().wantRefusal("rate_limited")
		if all := w.asking(); len(all) > 0 {
			t.Errorf("Asking = %+v, want none, because the computer is no newcomer", all)
		}
		if !bytes.Contains(w.Log.Bytes(), []byte("its id was removed from the setting admitted")) {
			t.Error("the log does not name the cause of the refusal")
		}
		w.Sleep(time.Hour)
		w.Restart()
		h.agent.authenticate().wantRefusal("rate_limited")

		w.setAdmission("ask", id(h))
		h.phones[0].connect().WantMessages(h.agent, msg)
		h.agent.connect()
	})
}

// The computer has not logged in since the setting has named it, as after an upgrade. A restart applies the change.
func TestRemoved_WithoutALogin(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.setAdmission("open")
		h, agent := w.namespaceWith(1)
		agent.close()
		admission("list", id(h))(&w.Cfg)
		w.Restart()
		admission("list")(&w.Cfg)
		w.Restart()
		h.agent.authenticate().wantRefusal("rate_limited")
	})
}

func TestRemoved_AgainSoonAfterItsReturn(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h := w.namespace()
		for range 2 {
			w.setAdmission("ask", id(h))
			agent := h.agent.connect()
			w.Sleep(time.Hour)
			agent.wantNothing()
			w.setAdmission("ask")
			agent.wantEnd(gateway.ClosePolicy)
		}
	})
}

func TestRemoved_ButAdmittedOtherwise(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h := w.namespace()
		w.setAdmission("ask", id(h))
		agent := h.agent.connect()
		_, err := w.operator().Admit(t.Context(), admin.Request{ID: id(h)})
		w.must(err)
		_, err = w.operator().Admit(t.Context(), admin.Request{ID: id(h), Label: "anna"}) // a label withdraws no admission
		w.must(err)
		w.setAdmission("ask")
		w.Sleep(time.Hour)
		agent.wantNothing()
		agent.close()
		h.agent.connect()
		if n := bytes.Count(w.Log.Bytes(), []byte("but can still connect")); n != 1 {
			t.Errorf("the log says %d times that the id can still connect, want once", n)
		}
	})
}

func TestRemoved_AlthoughItHasALabel(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, unconnected := w.namespace(), w.namespace()
		w.setAdmission("ask", id(h), id(unconnected))
		agent := h.agent.connect()
		for label, labelled := range map[string]*namespace{"anna": h, "bert": unconnected} {
			_, err := w.operator().Admit(t.Context(), admin.Request{ID: id(labelled), Label: label})
			w.must(err)
		}
		w.setAdmission("ask")
		agent.wantEnd(gateway.ClosePolicy)
		h.agent.authenticate().wantRefusal("rate_limited")
		unconnected.agent.authenticate().wantRefusal("rate_limited")
		if g, err := w.operator().Show(t.Context(), admin.Request{ID: "anna"}); err != nil || g.ID != id(h) {
			t.Errorf("Show by the label = %+v, %v, want the namespace", g, err)
		}
		if all, err := w.operator().Admitted(t.Context()); err != nil || len(all) > 0 {
			t.Errorf("Admitted = %+v, %v, want none", all, err)
		}
	})
}

// Here the relay is opened for a moment, as a function with the old setting would let the computer in during a deployment.
func TestRemoved_IsClosedAgainIfItHasSlippedIn(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h := w.namespace()
		w.setAdmission("ask", id(h))
		h.agent.connect().close()
		w.setAdmission("open")
		agent := h.agent.connect()
		w.Sleep(5 * time.Minute)
		w.setAdmission("ask")
		agent.wantEnd(gateway.ClosePolicy)
	})
}
