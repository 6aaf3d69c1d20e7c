package wiring_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"blindpost/internal/test/emulator/apigwtest"
	"blindpost/internal/test/emulator/inprocess"
	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/dialect/skald"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/lambda/wiring"
)

const noticeWords = "words-of-the-operator"

// askingClient connects a phone whose app asks for the operator's notices.
func (h *stack) askingClient(key *rawpeer.Identity, auth *skaldpb.Auth) *textPeer {
	auth.OperatorNotices = true
	return h.dialAndAuthenticate(key, auth)
}

// askingCustomer returns the id of a new device, whose one phone has asked for notices.
func (h *stack) askingCustomer(token string, platform skaldpb.Platform) string {
	key, phone := newIdentity("agent"), newIdentity("phone")
	phone.Token = token
	phone.Platform = platform
	h.pair(h.agent(key), phone)
	h.askingClient(phone, phone.AsClient(key.Namespace()))
	return skald.Group(key.Namespace())
}

// notify returns the reply of Control.
func (h *stack) notify(ids ...string) string {
	h.t.Helper()
	notice := map[string]string{"id": noticeWords, "title": noticeWords, "text": noticeWords, "data": noticeWords}
	request, _ := json.Marshal(map[string]any{"do": "notify", "ids": ids, "notice": notice})
	reply, err := h.Stack.Invoke(wiring.Control, request)
	must(h.t, err)
	if strings.Contains(h.log.String(), noticeWords) {
		h.t.Error("the log has the words of the notice")
	}
	return strings.TrimSpace(string(reply))
}

func notified(id string, count, pending, noPush int) string {
	return fmt.Sprintf(`{"id":%q,"count":%d,"pending":%d,"no_push":%d}`, id, count, pending, noPush)
}

// The queues of this stack deliver a fifth of the jobs twice, and it fails the test if a role lacks a permission.
func TestControlNotifiesEachTokenOnceThroughSNS(t *testing.T) {
	for _, jobsQueue := range []bool{false, true} {
		h := openWith(t, false, inprocess.Options{JobsQueue: jobsQueue})
		h.SetDispatch(apigwtest.Dispatch{Ordered: true})
		iPhone := h.askingCustomer("an-iphone", skaldpb.Platform_PLATFORM_IOS)
		first, second := h.askingCustomer("shared", skaldpb.Platform_PLATFORM_ANDROID), h.askingCustomer("shared", skaldpb.Platform_PLATFORM_ANDROID)
		key := newIdentity("agent")
		h.pair(h.agent(key), newIdentity("an app that has not asked"))
		older := skald.Group(key.Namespace())
		h.controlOne(wiring.Control, "suspend", iPhone)

		want := `{"results":[` + strings.Join([]string{
			notified(iPhone, 1, 0, 0), notified(first, 1, 0, 0), notified(second, 1, 0, 0), notified(older, 0, 0, 1),
			`{"id":"` + numberedID(1) + `","error":"the relay has nothing under this id","code":"unknown_id"}`,
		}, ",") + `]}`
		for range 2 {
			if got := h.notify(iPhone, first, second, older, numberedID(1)); got != want {
				t.Errorf("notify = %s, want %s", got, want)
			}
		}
		pushes := h.SNS.Pushes()
		if len(pushes) != 2 || pushes[0].Android == pushes[1].Android || !bytes.Contains(pushes[0].Payload, []byte(noticeWords)) {
			t.Errorf("SNS has %d pushes, want the notice for one iPhone and one Android phone", len(pushes))
		}
		if !strings.Contains(h.log.String(), `"message":"notice","why":"ok"`) {
			t.Error("the delivery log has no push of a notice")
		}
	}
}

// Control is denied the key that signs this push.
func TestControlNotifiesABrowser(t *testing.T) {
	var requests atomic.Int64
	service := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		w.WriteHeader(http.StatusCreated)
	}))
	t.Cleanup(service.Close)
	h := openWithService(t, service)
	key, phone := newIdentity("agent"), newIdentity("phone")
	h.pair(h.agent(key), phone)
	h.askingClient(phone, browserAuth(t, service, key, phone))
	id := skald.Group(key.Namespace())
	if got, want := h.notify(id), `{"results":[`+notified(id, 1, 0, 0)+`]}`; got != want || requests.Load() != 1 {
		t.Errorf("notify = %s after %d pushes, want %s after one", got, requests.Load(), want)
	}
}
