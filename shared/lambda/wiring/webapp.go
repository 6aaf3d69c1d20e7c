package wiring

import (
	"net/http"
	"strings"

	"github.com/aws/aws-lambda-go/events"

	"blindpost/internal/app/webapp/browser"
	"blindpost/internal/aws/functions"
	"blindpost/shared/settings"
)

// This file serves the web app's static files. The stack gives them an HTTP API of their own, which calls functions/connect.

// forWebApp reports whether a request came through the app's API. It looks at the route and not at the path, so that the
// app's API reaches nothing but the app, and no other API serves the app under a second origin. A binary front serves the
// app itself.
func forWebApp(e events.APIGatewayV2HTTPRequest) bool {
	return strings.HasSuffix(e.RouteKey, " "+functions.AppRoute)
}

// newWebApp makes the handler of the web app. The app always connects to the WebSocket API at the address that API
// Gateway gave it, even if the stack has a domain or a binary front.
func newWebApp(v settings.Values) http.Handler {
	api := settings.APICallbackURL.Of(v)
	if !settings.App.Of(v) || api == "" {
		return http.NotFoundHandler()
	}
	return browser.App(browser.AppOptions{Relay: "ws" + strings.TrimPrefix(api, "http")})
}
