package apigwtest

import (
	"net/http"
	"regexp"
	"strings"

	"blindpost/internal/aws/stackspec"
)

// RouteEndpoints passes on only the requests that the stack's HTTP API has a route for.
func RouteEndpoints(function http.Handler) http.Handler {
	routes := http.NewServeMux()
	for _, e := range stackspec.PostEndpoints() {
		routes.Handle(http.MethodPost+" "+e.Route, function)
	}
	routes.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"message":"Not Found"}`, http.StatusNotFound)
	})
	return routes
}

// EdgeEndpoints passes on only the requests that the stack's CloudFront distribution sends to its HTTP API. Any other path
// has the default behaviour, which is for WebSocket upgrades and allows no POST.
func EdgeEndpoints(api http.Handler) http.Handler {
	var patterns []string
	for _, e := range stackspec.PostEndpoints() {
		patterns = append(patterns, strings.ReplaceAll(regexp.QuoteMeta(e.Pattern), `\*`, ".*"))
	}
	behaviours := regexp.MustCompile("^(" + strings.Join(patterns, "|") + ")$")
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case !behaviours.MatchString(r.URL.Path):
			http.Error(w, "This distribution is not configured to allow the HTTP request method.", http.StatusForbidden)
		case r.Method != http.MethodPost:
			w.Header().Set("Allow", http.MethodPost)
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(http.StatusMethodNotAllowed)
			_, _ = w.Write([]byte(`{"error":"METHOD_NOT_ALLOWED","message":"This path takes POST."}`)) // the client may have left
		default:
			api.ServeHTTP(w, r)
		}
	})
}
