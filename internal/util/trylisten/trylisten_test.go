package trylisten

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestIsAddress(t *testing.T) {
	for address, want := range map[string]bool{
		"127.0.0.1:0": true, "127.0.0.2:80": true, "[::1]:80": true, "LocalHost:80": true,
		":80": false, "0.0.0.0:80": false, "[::]:80": false, "192.0.2.1:80": false, "localhost.example:80": false,
		"localhost": false, "localhost:http": false, "localhost:65536": false, "": false,
	} {
		if got := IsAddress(address); got != want {
			t.Errorf("IsAddress(%q) = %v, want %v", address, got, want)
		}
	}
}

func TestListen(t *testing.T) {
	l, err := Listen("localhost:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if want := strings.Replace(l.Addr().String(), "127.0.0.1", "http://localhost", 1); l.Origin() != want {
		t.Errorf("Origin() = %q, want %q", l.Origin(), want)
	}
	for _, address := range []string{":0", l.Addr().String()} {
		if other, err := Listen(address); err == nil {
			other.Close()
			t.Errorf("Listen(%q) succeeded, want an error", address)
		}
	}
}

func TestAllows(t *testing.T) {
	l := Listener{Serves: func(path string) bool { return path == "/app/" }}
	for _, c := range []struct {
		url    string
		header http.Header
		want   bool
	}{
		{"http://localhost:1/app/", nil, true},
		{"http://127.0.0.1:1/app/", nil, true},
		{"http://[::1]:1/app/", nil, true},
		{"http://localhost:1/app/", http.Header{"Origin": {"http://localhost:1"}}, true},
		{"http://localhost:1/app/", http.Header{"Origin": {"null"}, "Sec-Fetch-Site": {"same-origin"}}, true},
		{"http://localhost:1/other", nil, false},
		{"http://rebound.example:1/app/", http.Header{"Sec-Fetch-Site": {"same-origin"}}, false},
		{"http://localhost.example:1/app/", nil, false},
		{"http://localhost:1/app/", http.Header{"Origin": {"https://site.example"}}, false},
		{"http://localhost:1/app/", http.Header{"Origin": {"null"}}, false},
		{"http://localhost:1/app/", http.Header{"X-Forwarded-For": {"192.0.2.1"}}, false},
	} {
		r := httptest.NewRequest(http.MethodGet, c.url, nil)
		r.Header = c.header
		w := httptest.NewRecorder()
		got := l.Allows(w, r)
		if refused := w.Code == http.StatusForbidden; got != c.want || refused == c.want {
			t.Errorf("Allows(%s with %v) = %v with status %d, want %v, and 403 for a refusal", c.url, c.header, got, w.Code, c.want)
		}
	}
}
