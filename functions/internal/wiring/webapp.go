package wiring

import (
	"net/http"
	"strings"

	"github.com/aws/aws-lambda-go/events"

	"blindpost/functions"
	"blindpost/shared/client/skald/browser"
	"blindpost/shared/settings"
)

// forWebApp reports whether a request came through the app's API. The route decides, not the path, so that this API
// reaches nothing else and no other API gives the app a second origin. Our own front serves the app itself.
func forWebApp(e events.APIGatewayV2HTTPRequest) bool {
	return strings.HasSuffix(e.RouteKey, " "+functions.AppRoute)
}

// newWebApp makes the handler of the web app. Its relay is the WebSocket API at its own address, which no setting changes.
func newWebApp(v settings.Values) http.Handler {
	api := settings.APICallbackURL.Of(v)
	if !settings.App.Of(v) || api == "" {
		return http.NotFoundHandler()
	}
	return browser.App(browser.AppOptions{Relay: "ws" + strings.TrimPrefix(api, "http")})
}
