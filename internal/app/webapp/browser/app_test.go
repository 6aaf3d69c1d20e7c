package browser

import (
	"net/http"
	"net/http/httptest"
	"path"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"
)

func fetch(h http.Handler, method, path, etag string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	r := httptest.NewRequest(method, path, nil)
	r.Header.Set("If-None-Match", etag)
	h.ServeHTTP(w, r)
	return w
}

func TestAppRoutes(t *testing.T) {
	app := App(AppOptions{})
	etag := fetch(app, "GET", "/app/", "").Header().Get("ETag")
	for _, c := range []struct {
		method, path, etag string
		want               int
	}{
		{"GET", "/app/", "", 200},
		{"HEAD", "/app/sw.js", "", 200},
		{"GET", "/app/", etag, 304},
		{"GET", "/app/sw.js", etag, 200},
		{"GET", "/app", "", 302},
		{"GET", "/", "", 404},
		{"GET", "/app/screen.js", "", 404},
		{"GET", "/app/../app.go", "", 404},
		{"POST", "/app/", "", 405},
	} {
		if w := fetch(app, c.method, c.path, c.etag); w.Code != c.want {
			t.Errorf("request %+v: status = %d, want %d", c, w.Code, c.want)
		}
	}
	if to := fetch(app, "GET", "/app", "").Header().Get("Location"); to != "app/" {
		t.Errorf("the redirect to %q loses a proxy's prefix", to)
	}
}

func TestAppPolicyNamesTheRelay(t *testing.T) {
	for relay, want := range map[string]string{
		"":                                    "connect-src 'self';",
		`wss://relay.example:8443/live?a="<b`: "connect-src wss://relay.example:8443;",
	} {
		w := fetch(App(AppOptions{Relay: relay}), "GET", "/app/", "")
		header := w.Header().Get("Content-Security-Policy")
		page := w.Body.String()
		if !strings.Contains(header, want) || !strings.Contains(header, "frame-ancestors 'none'") {
			t.Errorf("%q: the header is %q, want the relay's source and frame-ancestors 'none'", relay, header)
		}
		if !strings.Contains(page, want) || strings.Contains(page, "{{") || strings.Contains(page, `"<b`) {
			t.Errorf("%q: the page is %s, want the policy, with all placeholders filled and escaped", relay, page)
		}
	}
}

func TestAppRefusesRelaysThatNoPolicyCanName(t *testing.T) {
	for _, relay := range []string{"relay.example", "https://relay.example", "wss://", "wss://*", "wss://a;b", "wss://[::1]", "wss://u:p@a", "wss://a/#b"} {
		o := AppOptions{Relay: relay}
		if _, err := AppFiles(o); err == nil || fetch(App(o), "GET", "/app/", "").Code != 500 {
			t.Errorf("the relay URL %q was accepted, want an error and status 500", relay)
		}
	}
}

// A static host has only what AppFiles returns.
func TestAppFilesAreComplete(t *testing.T) {
	all, err := AppFiles(AppOptions{})
	if err != nil {
		t.Fatal(err)
	}
	links := regexp.MustCompile(`(?:from |src=|href=|"boot" content=|"src": )"([^":]+\.[a-z]+)"`)
	for name, content := range all {
		if path.Ext(name) == ".png" {
			continue
		}
		if !utf8.Valid(content) || types[path.Ext(name)] == "" {
			t.Errorf("%s is not text of a known type", name)
		}
		for _, link := range links.FindAllSubmatch(content, -1) {
			if target := string(link[1]); path.IsAbs(target) || all[path.Join(path.Dir(name), target)] == nil {
				t.Errorf("%s refers to %s, which is absolute or missing", name, target)
			}
		}
	}
}
