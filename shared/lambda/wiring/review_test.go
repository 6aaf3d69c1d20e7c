//go:build aws || !race

package wiring_test

import (
	"bytes"
	"errors"
	"net/http"
	"testing"
	"time"

	"blindpost/shared/client/agentknock"
)

// Agentknock's app posts the context of an "AI review" without end-to-end encryption. A function can keep something
// only through its log, its error or a call to AWS, so none of them may follow from that request.
func TestAgentknockReviewIsNeitherLoggedNorKept(t *testing.T) {
	h := open(t, false, false, "BLINDPOST_LOG_LEVEL=debug")
	relay := &agentknock.Relay{URL: h.URL(), HTTP: h.httpAPI().URL, TLS: h.Client().Transport.(*http.Transport).TLSClientConfig}
	device := agentknock.NewDevice(relay, time.Now())
	if err := device.Claim(t.Context()); err != nil {
		t.Fatal(err)
	}
	before := h.callsOfConnect.Load()
	if before == 0 {
		t.Fatal("the claim has made no call to AWS, so the calls are not counted")
	}

	_, err := device.Post(t.Context(), "/review", map[string]string{"command": "psql --dbname payroll"})

	refusal, ok := errors.AsType[*agentknock.Refusal](err)
	if !ok || refusal.Status != http.StatusNotFound || bytes.Contains(refusal.Body, []byte("payroll")) {
		t.Errorf("Post(/review) = %v, want 404 without the request's text", err)
	}
	if n := h.callsOfConnect.Load() - before; n != 0 {
		t.Errorf("the review has caused %d calls to AWS, want none", n)
	}
	if log := h.log.Bytes(); bytes.Contains(log, []byte("payroll")) {
		t.Errorf("the log has the review's command line:\n%s", log)
	}
}
