package wiring_test

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/aws/aws-lambda-go/events"

	"blindpost/internal/app/webapp/browser"
	"blindpost/shared/lambda/wiring"
)

const (
	apiHost  = "a1b2c3d4e5.execute-api.eu-central-1.amazonaws.com"
	withAPI  = "BLINDPOST_API_CALLBACK_URL=https://" + apiHost + "/prod"
	appRoute = "GET /{proxy+}"
)

// request calls functions/connect as an HTTP API does, and returns the body as the client gets it.
func (fx *fixture) request(route, path string, headers map[string]string) (events.APIGatewayV2HTTPResponse, []byte) {
	fx.t.Helper()
	e := events.APIGatewayV2HTTPRequest{RouteKey: route, RawPath: path, Headers: headers}
	e.RequestContext.HTTP.Method, _, _ = strings.Cut(route, " ")
	e.RequestContext.HTTP.SourceIP = "203.0.113.7"
	payload, err := json.Marshal(e)
	if err != nil {
		fx.t.Fatal(err)
	}
	out, err := fx.Invoke(fx.t.Context(), wiring.Connect, payload)
	var res events.APIGatewayV2HTTPResponse
	if err != nil || json.Unmarshal(out, &res) != nil {
		fx.t.Fatalf("%s is not answered: %v", path, err)
	}
	body := []byte(res.Body)
	if res.IsBase64Encoded {
		if body, err = base64.StdEncoding.DecodeString(res.Body); err != nil {
			fx.t.Fatal(err)
		}
	}
	return res, body
}

func TestWebApp(t *testing.T) {
	fx := newFixture(t, wiring.Connect, withAPI)
	files, err := browser.AppFiles(browser.AppOptions{Relay: "wss://" + apiHost + "/prod"})
	if err != nil {
		t.Fatal(err)
	}
	files[""] = files["index.html"]
	for name, want := range files {
		res, body := fx.request(appRoute, "/app/"+name, nil)
		if res.StatusCode != 200 || !bytes.Equal(body, want) {
			t.Errorf("%q: status %d, %d of %d bytes, want status 200 and the whole file", name, res.StatusCode, len(body), len(want))
		}
		allowed := "wss://" + apiHost
		if name == "sw.js" {
			allowed = "'self'"
		}
		if policy := res.Headers["Content-Security-Policy"]; !strings.Contains(policy, "connect-src "+allowed+";") {
			t.Errorf("%q has the policy %s, want connect-src %s", name, policy, allowed)
		}
		if again, _ := fx.request(appRoute, "/app/"+name, map[string]string{"if-none-match": res.Headers["Etag"]}); again.StatusCode != 304 {
			t.Errorf("%q, unchanged: status %d, want 304", name, again.StatusCode)
		}
	}
	if len(fx.usedServices) > 0 {
		t.Errorf("static files have needed %v, want no AWS service", fx.usedServices)
	}

	// A range that ends inside a character is not valid UTF-8, and JSON would corrupt it.
	for name, content := range files {
		if i := slices.IndexFunc(content, func(b byte) bool { return b >= utf8.RuneSelf }); i >= 0 {
			if _, body := fx.request(appRoute, "/app/"+name, map[string]string{"range": fmt.Sprintf("bytes=0-%d", i)}); !bytes.Equal(body, content[:i+1]) {
				t.Errorf("%q: bytes that are no UTF-8 have changed", name)
			}
			return
		}
	}
	t.Error("no file has a byte outside ASCII")
}

func TestWebAppIsCompressed(t *testing.T) {
	fx := newFixture(t, wiring.Connect, withAPI)
	_, want := fx.request(appRoute, "/app/sw.js", nil)
	res, packed := fx.request(appRoute, "/app/sw.js", map[string]string{"accept-encoding": "gzip,deflate,br"})
	reader, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil || res.Headers["Content-Encoding"] != "gzip" {
		t.Fatalf("gzip.NewReader: %v, with the headers %v, want a gzip response", err, res.Headers)
	}
	if got, err := io.ReadAll(reader); err != nil || !bytes.Equal(got, want) || len(packed) > len(want)/2 {
		t.Errorf("%d bytes unpack to %d of %d (%v), want the whole file, compressed to at most half", len(packed), len(got), len(want), err)
	}
}

func TestTheAppsAPIServesNothingElse(t *testing.T) {
	fx := newFixture(t, wiring.Connect, withAPI)
	for _, path := range []string{"/v1/ws", "/try/", "/v1/device/01K5XT7Q2M8V3N6B4C9D0E1F2G/claim", "/app/../v1/ws"} {
		if res, _ := fx.request(appRoute, path, nil); res.StatusCode != 404 || len(fx.usedServices) > 0 {
			t.Errorf("%s: status %d, with %v, want 404 and no AWS service", path, res.StatusCode, fx.usedServices)
		}
	}
	if res, _ := fx.request("GET /other", "/app/", nil); res.StatusCode == 200 {
		t.Error("another route serves the app")
	}
	if res, _ := newFixture(t, wiring.Connect, withAPI, "BLINDPOST_APP=false").request(appRoute, "/app/", nil); res.StatusCode != 404 {
		t.Errorf("turned off: status %d, want 404", res.StatusCode)
	}
}
