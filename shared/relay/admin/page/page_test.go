package page

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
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

// Cloudflare's Rocket Loader rewrites a script without data-cfasync, and a browser runs none without its hash.
func TestScriptCanRun(t *testing.T) {
	w := httptest.NewRecorder()
	Handler(nil).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
	page := strings.ReplaceAll(w.Body.String(), "\r\n", "\n")
	script := regexp.MustCompile(`(?s)<script data-cfasync="false">(.*?)</script>`).FindStringSubmatch(page)
	if script == nil || strings.Count(page, "<script") != 1 {
		t.Fatal("the page must have one script, with data-cfasync")
	}
	sum := sha256.Sum256([]byte(script[1]))
	want := "script-src 'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "';"
	if policy := w.Header().Get("Content-Security-Policy"); !strings.Contains(policy, want) {
		t.Errorf("the policy is %q, want %s", policy, want)
	}
}
