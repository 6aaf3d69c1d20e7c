package page

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"blindpost/shared/relay/admin"
)

func TestAnswers(t *testing.T) {
	s := httptest.NewServer(Handler(func(context.Context) (admin.Overview, error) { return admin.Overview{Version: "v7"}, nil }))
	defer s.Close()
	for _, c := range []struct {
		method, host, path string
		status             int
		want               string
	}{
		{"GET", "localhost:9464", "/", 200, "<title>Blindpost"},
		{"GET", "[::1]:9464", "/overview.json", 200, `"version":"v7"`},
		{"GET", "127.0.0.1", "/list", 404, ""},
		{"POST", "localhost", "/overview.json", 405, ""},
		{"GET", "localhost.example:9464", "/overview.json", 403, "as localhost"},
	} {
		r, _ := http.NewRequestWithContext(t.Context(), c.method, s.URL+c.path, nil)
		r.Host = c.host
		res, err := s.Client().Do(r)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(res.Body)
		res.Body.Close()
		if res.StatusCode != c.status || !strings.Contains(string(body), c.want) {
			t.Errorf("%v: %d, %.80s; want %d with %q", c, res.StatusCode, body, c.status, c.want)
		}
		if policy := res.Header.Get("Content-Security-Policy"); c.status == 200 && !strings.HasPrefix(policy, "default-src 'none'") {
			t.Errorf("%v: the policy is %q; want default-src 'none'", c, policy)
		}
	}
}

// The page loads nothing from elsewhere, and makes no markup of text.
func TestPageStandsAlone(t *testing.T) {
	if found := regexp.MustCompile(`://|\bsrc=|url\(|@import|HTML\b|document\.write`).FindString(html); found != "" {
		t.Errorf("the page has %q", found)
	}
}
