package agentknock

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

// No redirect is followed: the token goes to the relay that was named, and nowhere else.
func TestRedirectsAreNotFollowed(t *testing.T) {
	var asked atomic.Int32
	inside := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { asked.Add(1) }))
	defer inside.Close()
	relay := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		http.Redirect(w, req, inside.URL, http.StatusTemporaryRedirect)
	}))
	defer relay.Close()
	r := &Relay{URL: "ws" + strings.TrimPrefix(relay.URL, "http")}
	_, err := r.Dial(t.Context(), ClientRole, "/v1/device/x", "token", Options{})
	var refused *Refusal
	if !errors.As(err, &refused) || refused.Status != http.StatusTemporaryRedirect {
		t.Errorf("Dial = %v, want a Refusal with status 307", err)
	}
	resp, _, err := r.Call(t.Context(), http.MethodPost, "/v1/x", nil, strings.NewReader("secret"))
	if err != nil || resp.StatusCode != http.StatusTemporaryRedirect {
		t.Errorf("Call = %v, %v, want status 307", resp, err)
	}
	if asked.Load() != 0 {
		t.Errorf("the redirect was followed %d times, want 0", asked.Load())
	}
}
