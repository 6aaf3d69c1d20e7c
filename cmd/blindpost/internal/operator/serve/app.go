package serve

import (
	"net"
	"net/http"
	"strings"

	"blindpost/cmd/blindpost/internal/operator/config"
	"blindpost/internal/app/webapp/browser"
	"blindpost/shared/dialect/skald"
	"blindpost/shared/settings"
)

// withApp returns middleware that serves the web app, if it is on, and passes other requests to wrap. wrap may be nil.
func withApp(v settings.Values, wrap func(http.Handler) http.Handler) func(http.Handler) http.Handler {
	if !settings.App.Of(v) {
		return wrap
	}
	app := browser.App(browser.AppOptions{})
	return func(next http.Handler) http.Handler {
		if wrap != nil {
			next = wrap(next)
		}
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if strings.HasPrefix(r.URL.Path+"/", browser.AppPath) {
				app.ServeHTTP(w, r)
			} else {
				next.ServeHTTP(w, r)
			}
		})
	}
}

// appURL is where a person finds the web app, or "off".
func appURL(v settings.Values, listening net.Addr) string {
	if !settings.App.Of(v) {
		return "off"
	}
	return pageURL(v, listening, browser.AppPath)
}

// pageURL is the address of a path on this relay, for a browser.
func pageURL(v settings.Values, listening net.Addr, path string) string {
	if config.TLSSourceOf(v) == config.NoTLS {
		return "https://YOUR-PROXY" + path
	}
	return strings.NewReplacer("wss:", "https:", skald.Path, path).Replace(publicURL(v, listening))
}
