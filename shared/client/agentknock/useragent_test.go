package agentknock

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
)

func TestUserAgent(t *testing.T) {
	sent := make(chan []string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { sent <- r.Header.Values("User-Agent") }))
	defer server.Close()
	for given, want := range map[string]string{
		"":                         "blindpost-peer/1.0.0 agentknock/1.0.0",
		UserAgent:                  UserAgent,
		"app/1.2":                  "app/1.2 agentknock/1.0.0",
		" app/1.2-rc.1+7 ":         "app/1.2-rc.1+7 agentknock/1.0.0",
		"app":                      "app agentknock/1.0.0",
		"app/1.2 agentknock/1.0.0": "app/1.2 agentknock/1.0.0",
		"agentknock/1.0.0":         "agentknock/1.0.0",
		"my-agentknock/1.0.0":      "my-agentknock/1.0.0 agentknock/1.0.0",
		"my app/1.2":               "agentknock/1.0.0",
		"app/1.2 (Linux; arm64)":   "agentknock/1.0.0",
		"app/":                     "agentknock/1.0.0",
		"/1.2":                     "agentknock/1.0.0",
		"app/1/2":                  "agentknock/1.0.0",
		"äpp/1.2":                  "agentknock/1.0.0",
		"app/1.2\r\nCookie: a":     "agentknock/1.0.0",
	} {
		r := &Relay{URL: "ws" + strings.TrimPrefix(server.URL, "http")}
		if given != "" {
			r.Header = http.Header{"User-Agent": {given}}
		}
		// The server is no relay, so both calls fail after their request.
		for name, call := range map[string]func(){
			"Dial": func() { _, _ = r.Dial(t.Context(), ClientRole, "/", "token", Options{}) },
			"Post": func() { _, _ = r.Post(t.Context(), "/", nil) },
		} {
			call()
			if len(sent) == 0 {
				t.Fatalf("%s with the User-Agent %q sent no request", name, given)
			}
			if got := <-sent; !slices.Equal(got, []string{want}) {
				t.Errorf("%s with the User-Agent %q sent %q, want %q", name, given, got, want)
			}
		}
		if got := r.Header.Get("User-Agent"); got != given {
			t.Errorf("Relay.Header has the User-Agent %q afterwards, want %q", got, given)
		}
	}
}
