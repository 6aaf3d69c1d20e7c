package wiring_test

import (
	"crypto/ecdh"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/coder/websocket"

	"blindpost/internal/test/emulator/apigwtest"
	"blindpost/internal/test/emulator/inprocess"
	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/dialect/skald/skaldpb"
)

// With the default stack's single queue, functions/message sends Web Push. A push service that hangs stops no
// connection, and is given up well before the function's time is over, so that the relay's retry policy applies.
func TestWebPushWithOneQueue(t *testing.T) {
	var requests atomic.Int32
	var authorization atomic.Value
	service := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if requests.Add(1) == 1 {
			<-r.Context().Done()
			return
		}
		authorization.Store(r.Header.Get("Authorization"))
		w.WriteHeader(http.StatusCreated)
	}))
	t.Cleanup(service.Close)
	h := openWithService(t, service)
	agentKey, phoneKey := newIdentity("agent"), newIdentity("phone")
	agent := h.agent(agentKey)
	h.pair(agent, phoneKey)
	phone := h.dialAndAuthenticate(phoneKey, browserAuth(t, service, agentKey, phoneKey))
	agent.WantOnline(phoneKey)
	_ = phone.ws.Close(websocket.StatusNormalClosure, "")
	agent.WantOffline(phoneKey)

	agent.message(phoneKey, "for later", false)
	h.eventually("the first attempt", func() bool { return requests.Load() > 0 })
	agent.message(phoneKey, "meanwhile", true)
	agent.WantPeerOffline(phoneKey)

	h.eventually("the second attempt", func() bool { return authorization.Load() != nil })
	if got := authorization.Load().(string); !strings.HasSuffix(got, ", k="+base64.RawURLEncoding.EncodeToString(phone.ok.GetWebPushKey())) {
		t.Error("the push is signed with another key than the browser was given")
	}
	if log := string(h.log.Bytes()); !strings.Contains(log, "no answer within 3s") || strings.Contains(log, "message failed") {
		t.Error("the first attempt was not ended by its own limit")
	}
	if len(h.SNS.Pushes()) > 0 {
		t.Error("a subscription has gone to SNS")
	}
}

func openWithService(t *testing.T, service *httptest.Server) *stack {
	roots := x509.NewCertPool()
	roots.AddCert(service.Certificate())
	h := openWith(t, false, inprocess.Options{RootCAs: roots, Env: []string{"BLINDPOST_WEB_PUSH_HOSTS=" + service.Listener.Addr().String()}})
	h.SetDispatch(apigwtest.Dispatch{Ordered: true}) // see openOrdered
	return h
}

func browserAuth(t *testing.T, service *httptest.Server, agent, phone *rawpeer.Identity) *skaldpb.Auth {
	key, err := ecdh.P256().GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	text := base64.RawURLEncoding.EncodeToString
	auth := phone.AsClient(agent.Namespace())
	auth.WebPush = true
	auth.GetClient().DeviceToken = fmt.Sprintf(`{"endpoint":"%s/send","keys":{"p256dh":%q,"auth":%q}}`, service.URL, text(key.PublicKey().Bytes()), text(make([]byte, 16)))
	return auth
}

func TestADeadSubscriptionIsReported(t *testing.T) {
	var urgency atomic.Value
	service := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		urgency.Store(r.Header.Get("Urgency"))
		w.WriteHeader(http.StatusGone)
	}))
	t.Cleanup(service.Close)
	h := openWithService(t, service)
	agentKey, phoneKey := newIdentity("agent"), newIdentity("phone")
	agent := h.agent(agentKey)
	h.pair(agent, phoneKey)
	auth := browserAuth(t, service, agentKey, phoneKey)
	phone := h.dialAndAuthenticate(phoneKey, auth)
	agent.WantOnline(phoneKey)
	_ = phone.ws.Close(websocket.StatusNormalClosure, "")
	agent.WantOffline(phoneKey)

	asking := agentKey.AsAgent()
	asking.Acks = true
	asking.ClientStates = true
	agent = h.dialAndAuthenticate(agentKey, asking)
	agent.send(&skaldpb.RelayFrame{Envelope: &skaldpb.Envelope{Number: 1, Stream: 1, Entries: []*skaldpb.Entry{{
		Id: 1, TtlSeconds: 600, Topic: 1 << 63, Urgency: skaldpb.Urgency_URGENCY_LOW,
		Frame: rawpeer.Message(phoneKey.Pub, []byte("x"), false),
	}}}})
	var report *skaldpb.ClientStates
	for report == nil {
		report = agent.read().GetClientStates()
	}
	if s := report.GetClients()[0]; s.GetPush() != skaldpb.PushState_PUSH_STATE_GONE || s.GetReason() != "status 410" || urgency.Load() != "low" {
		t.Errorf("the report is %v, after a push of the urgency %v, want PUSH_STATE_GONE with status 410, and low", report, urgency.Load())
	}
	if ok := h.dialAndAuthenticate(phoneKey, auth).ok; !ok.GetWebPushGone() {
		t.Errorf("AuthOk has %v, want WebPushGone", ok)
	}
}
