package aelos

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

// No redirect is followed, whoever made the client.
func TestRedirectsAreNotFollowed(t *testing.T) {
	var asked atomic.Int32
	inside := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { asked.Add(1) }))
	defer inside.Close()
	relay := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		http.Redirect(w, req, inside.URL, http.StatusTemporaryRedirect)
	}))
	defer relay.Close()
	for _, client := range []*http.Client{nil, {}} {
		_, resp, err := Dial(t.Context(), "ws"+strings.TrimPrefix(relay.URL, "http"), DialOptions{Client: client})
		if err == nil || resp == nil || resp.StatusCode != http.StatusTemporaryRedirect || asked.Load() != 0 {
			t.Errorf("response %v, followed %d times: %v, want an error with status 307 and no redirect followed", resp, asked.Load(), err)
		}
	}
}
