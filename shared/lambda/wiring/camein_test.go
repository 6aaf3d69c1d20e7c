package wiring_test

import (
	"net/http"
	"testing"
	"time"

	"blindpost/internal/test/emulator/inprocess"
	"blindpost/shared/client/agentknock"
	"blindpost/shared/dialect/skald"
	"blindpost/shared/lambda/wiring"
)

// madePrivate returns a private stack over the table of an open one.
func madePrivate(t *testing.T, before *stack) *stack {
	return openWith(t, false, inprocess.Options{Table: before.Table, Env: []string{"BLINDPOST_ADMISSION=ask"}})
}

func (h *stack) wantListed(id string) {
	h.t.Helper()
	if got := h.control(wiring.Reader, map[string]any{"do": "list"}).Results; len(got) != 1 || got[0].ID != id || got[0].Generation == "" {
		h.t.Errorf("list = %+v, want %s with its generation", got, id)
	}
	if denied := h.Denied(); len(denied) > 0 {
		h.t.Errorf("the roles lack %q", denied)
	}
}

func TestAComputerOfOpenAdmissionIsListedByItsNextLogin(t *testing.T) {
	before := open(t, false, false)
	key := newIdentity("agent")
	before.pair(before.agent(key), newIdentity("phone"))
	h := madePrivate(t, before)
	h.agent(key)
	h.wantListed(skald.Group(key.Namespace()))
}

func TestAnAgentknockDeviceOfOpenAdmissionIsListedByItsNextLogin(t *testing.T) {
	relayOf := func(h *stack) agentknock.Relay {
		return agentknock.Relay{URL: h.URL(), HTTP: h.httpAPI().URL, TLS: h.Client().Transport.(*http.Transport).TLSClientConfig}
	}
	before := open(t, false, false)
	relay := relayOf(before)
	device := agentknock.NewDevice(&relay, time.Now())
	must(t, device.Claim(t.Context()))
	h := madePrivate(t, before)
	relay = relayOf(h)
	desk := device.Start(t.Context(), agentknock.DeskOptions{OnMessage: func(agentknock.Incoming) {}})
	defer desk.Stop()
	id := "agentknock/" + device.ID
	h.eventually("the device's connection", func() bool { return h.controlOne(wiring.Reader, "show", id).Connections == 1 })
	h.wantListed(id)
}
