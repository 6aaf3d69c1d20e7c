// Package page serves the status page: one file, and the overview that it draws. It is read-only,
// and lists no groups or peers.
package page

import (
	"context"
	"crypto/sha256"
	_ "embed" // the page
	"encoding/base64"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"

	"blindpost/shared/relay/admin"
)

//go:embed page.html
var html string

// Handler answers / with the page and /overview.json with the overview.
func Handler(overview func(context.Context) (admin.Overview, error)) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		_, _ = io.WriteString(w, html) // the browser may be gone
	})
	mux.HandleFunc("GET /overview.json", func(w http.ResponseWriter, r *http.Request) {
		o, err := overview(r.Context())
		if err != nil {
			http.Error(w, "the overview has failed: `blindpost admin overview` says why", http.StatusInternalServerError)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(o) // the browser may be gone
	})
	policy := "default-src 'none'; connect-src 'self'; img-src data:; base-uri 'none'; frame-ancestors 'none'; " +
		"script-src " + hashOf("script") + "; style-src " + hashOf("style")
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if foreignName(r) {
			http.Error(w, "open this page as localhost or by its IP address", http.StatusForbidden)
			return
		}
		w.Header().Set("Content-Security-Policy", policy)
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Cache-Control", "no-store")
		mux.ServeHTTP(w, r)
	})
}

// hashOf returns the content security policy hash of the page's only script or style element. A
// browser hashes the text with Unix line ends.
func hashOf(element string) string {
	_, text, _ := strings.Cut(html, "<"+element)
	_, text, _ = strings.Cut(text, ">") // the end of the start tag, which may have attributes
	text, _, _ = strings.Cut(text, "</"+element+">")
	sum := sha256.Sum256([]byte(strings.ReplaceAll(text, "\r\n", "\n")))
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}

// foreignName reports whether a request has reached loopback under a DNS name. Any web site can
// point its own name at 127.0.0.1, and could then read the warnings in the operator's browser.
func foreignName(r *http.Request) bool {
	local, _ := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	name := (&url.URL{Host: r.Host}).Hostname()
	return local != nil && local.IP.IsLoopback() && name != "localhost" && net.ParseIP(name) == nil
}
