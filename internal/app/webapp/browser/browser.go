// Package browser serves the web app, which is a Skald phone, and a small demo agent for it to
// pair with. The app is plain JavaScript on WebCrypto, so nothing has to be built.
//
// The agent is a client of the relay like any other. It has no key, no goroutine and no
// connection until a page asks for a pairing code.
package browser

import (
	"context"
	"fmt"
	"html"
	"net/http"
	"net/url"
	"path"
	"strings"
	"sync"
	"time"

	"blindpost/internal/util/trylisten"
	"blindpost/shared/client/skald"
)

// Path is where the app is served together with the demo agent.
const Path = "/try/"

// codeTimeout is how long the agent may take to connect and to open a pairing window.
const codeTimeout = 25 * time.Second

// types maps extensions to MIME types. Package mime is not used because it asks the system, and
// Windows may report JavaScript as plain text.
var types = map[string]string{".html": "text/html", ".js": "text/javascript", ".css": "text/css", ".svg": "image/svg+xml", ".json": "application/json"}

// Options are the settings of a Page.
type Options struct {
	// URL and Dial say how the agent reaches the relay.
	URL  string
	Dial skald.DialOptions
	// Admit, if set, gets the agent's id before the agent connects.
	Admit func(id string)
	// LocalOnly hides the page from requests that name another host or came through a proxy.
	LocalOnly bool
	// PairCommand, if set, returns the shell command that pairs a computer with the page that a request loads, or ""
	// for the default. A copy of the page is kept for each different result, so there must be only a few.
	PairCommand func(*http.Request) string
}

// Page serves the demo page and runs its agent.
type Page struct {
	localOnly   bool
	agent       lazyAgent
	pairCommand func(*http.Request) string

	mu   sync.Mutex
	apps map[string]http.Handler // by the command that they show
}

// New returns a Page without starting its agent. Once the agent has started, it runs until ctx ends.
func New(ctx context.Context, o Options) *Page {
	return &Page{
		localOnly:   o.LocalOnly,
		agent:       lazyAgent{lifetime: ctx, url: o.URL, dial: o.Dial, admit: o.Admit},
		pairCommand: o.PairCommand,
	}
}

// Before returns a handler that serves the page, and leaves all other requests to next.
func (p *Page) Before(next http.Handler) http.Handler {
	pairing := http.NewCrossOriginProtection().Handler(http.HandlerFunc(p.serveCode))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, ours := strings.CutPrefix(r.URL.Path, Path)
		reads := r.Method == http.MethodGet || r.Method == http.MethodHead
		switch {
		case p.localOnly && !trylisten.IsLocal(r):
			next.ServeHTTP(w, r)
		case reads && (r.URL.Path == "/" || r.URL.Path+"/" == Path):
			w.Header().Set("Location", Path[1:]) // http.Redirect would make it absolute, and lose a proxy's prefix
			w.WriteHeader(http.StatusFound)
		case reads && ours:
			p.appFor(r).ServeHTTP(w, r)
		case r.Method == http.MethodPost && ours && name == "pairing":
			pairing.ServeHTTP(w, r)
		default:
			next.ServeHTTP(w, r)
		}
	})
}

// appFor returns the app that offers the demo agent, and shows the pair command for this request.
func (p *Page) appFor(r *http.Request) http.Handler {
	command := ""
	if p.pairCommand != nil {
		command = p.pairCommand(r)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.apps == nil {
		p.apps = map[string]http.Handler{}
	}
	if p.apps[command] == nil {
		head := `<meta name="demo" content="true"><meta name="pair-command" content="` + html.EscapeString(command) + `">`
		p.apps[command] = appAt(Path, AppOptions{}, head)
	}
	return p.apps[command]
}

// serveCode answers with a pairing code of the agent.
func (p *Page) serveCode(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), codeTimeout)
	defer cancel()
	code, err := p.agent.code(ctx)
	if err != nil {
		http.Error(w, fmt.Sprintf("The demo agent cannot use this relay (%v). With --admission it must be admitted like any agent. "+
			"Behind a proxy, --behind-proxy must name the relay's own address too.", err), http.StatusServiceUnavailable)
		return
	}
	scheme := "wss://"
	if r.TLS == nil && trylisten.IsLocal(r) {
		scheme = "ws://"
	}
	code.RelayURL = scheme + r.Host + forwardedPrefix(r) + skald.DefaultPath
	line, err := code.Marshal()
	if err != nil {
		http.Error(w, "The request names no usable host.", http.StatusBadRequest)
		return
	}
	h := w.Header()
	h.Set("Content-Type", "application/json; charset=utf-8")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Cache-Control", "no-store")
	_, _ = w.Write(line) // a browser that is gone needs no answer
}

// forwardedPrefix is the sub-path that a proxy says it has removed. The page does not need it, as
// it finds the relay by its own address. The value is returned only to the sender of the request.
func forwardedPrefix(r *http.Request) string {
	prefix := url.URL{Path: strings.TrimSuffix(path.Clean("/"+r.Header.Get("X-Forwarded-Prefix")), "/")}
	return prefix.EscapedPath()
}
