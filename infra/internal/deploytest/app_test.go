//go:build others && linux

package deploytest

import (
	"bytes"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"blindpost/shared/client/skald/browser"
)

// webApp fetches each file of the app through the API that the output AppUrl names, and nothing else through it.
func webApp(t *testing.T, e *emulator, outputs map[string]string) {
	app, err := url.Parse(outputs["OriginalAppUrl"])
	must(t, err)
	api, _, _ := strings.Cut(app.Host, ".")
	get := func(path string) (status int, policy string, body []byte) {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, e.endpoint+apiPath(api)+"/$default"+path, nil)
		must(t, err)
		res, err := http.DefaultClient.Do(req)
		must(t, err)
		defer res.Body.Close()
		body, err = io.ReadAll(res.Body)
		must(t, err)
		return res.StatusCode, res.Header.Get("Content-Security-Policy"), body
	}
	files, err := browser.AppFiles(browser.AppOptions{Relay: outputs["OriginalApiUrl"]})
	must(t, err)
	files[""] = files["index.html"]
	allowed := "connect-src " + strings.TrimSuffix(outputs["OriginalApiUrl"], "/prod") + ";"
	for name, want := range files {
		if status, policy, body := get(app.Path + name); status != http.StatusOK || !bytes.Equal(body, want) || !strings.Contains(policy, allowed) {
			t.Errorf("%q: status %d, %d of %d bytes, policy %q", name, status, len(body), len(want), policy)
		}
	}
	if status, _, _ := get("/v1/ws"); status != http.StatusNotFound {
		t.Errorf("a path outside the app: status %d", status)
	}
}
