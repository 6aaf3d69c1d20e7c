//go:build others && linux

package deploytest

import (
	"bytes"
	"io"
	"net/http"
	"strings"
	"testing"

	"blindpost/internal/app/webapp/browser"
)

// webApp fetches each file of the app through the API that the output AppUrl names, and nothing else through it.
func webApp(t *testing.T, e *emulator, outputs map[string]string) {
	app := outputs["AppUrl"]
	get := func(address string) (status int, policy string, body []byte) {
		res, err := e.http.Get(address)
		must(t, err)
		defer res.Body.Close()
		body, err = io.ReadAll(res.Body)
		must(t, err)
		return res.StatusCode, res.Header.Get("Content-Security-Policy"), body
	}
	files, err := browser.AppFiles(browser.AppOptions{Relay: outputs["ApiUrl"]})
	must(t, err)
	files[""] = files["index.html"]
	for name, want := range files {
		allowed := "connect-src " + strings.TrimSuffix(outputs["ApiUrl"], "/prod") + ";"
		if name == "sw.js" {
			allowed = "connect-src 'self';" // the worker fills its cache from its own origin
		}
		if status, policy, body := get(app + name); status != http.StatusOK || !bytes.Equal(body, want) || !strings.Contains(policy, allowed) {
			t.Errorf("%q: status %d, %d of %d bytes, policy %q, want 200, the whole file and %q", name, status, len(body), len(want), policy, allowed)
		}
	}
	if status, _, _ := get(strings.TrimSuffix(app, "/app/") + "/v1/ws"); status != http.StatusNotFound {
		t.Errorf("a path outside the app: status %d, want 404", status)
	}
}
