package browser

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"html"
	"io/fs"
	"maps"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"

	"blindpost/internal/app/webapp"
)

// AppPath is where the web app is.
const AppPath = "/app/"

// appPolicy is the part of the app's Content-Security-Policy that a meta element can state. %s stands for the
// relay's origin. The only Trusted Types policy, "worker", is for the URL of the service worker's script.
const appPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; manifest-src 'self'; " +
	"worker-src 'self'; connect-src %s; base-uri 'none'; form-action 'none'; " +
	"require-trusted-types-for 'script'; trusted-types worker"

// releasePrefix starts the name of the folder that holds the modules and styles. A hash of them all
// follows, so a page cannot mix two releases. The app's store.js knows the form of that name.
const releasePrefix = "release-"

const (
	// bootModule is the page's entry module. The copy in the release's folder has its imports linked into it.
	bootModule = "app/boot.js"
	// workerModule is the service worker's entry module. It is served with its imports linked into it.
	workerModule = "sw.js"
	// commonModules is the file in the release's folder with the modules that both of those import.
	commonModules = "app/common.js"
	// clientModule is the Skald client. Only the page imports it, but it goes with the common modules, because the
	// largest file sets the price of a flood of requests (flood.PerAppRequest).
	clientModule = "phone.js"
	// lazyModule is the part of the page that it imports on demand. It shares only the common modules with the rest.
	lazyModule = "app/introduction.js"
	// startScript loads the boot module. It is served as it is, outside the release's folder.
	startScript = "start-1.js"
)

// policyHost matches the hosts that a Content-Security-Policy can name. IPv6 addresses are not among them.
var policyHost = regexp.MustCompile(`^[A-Za-z0-9-]+(\.[A-Za-z0-9-]+)*(:[0-9]+)?$`)

// AppOptions are the settings of the web app.
type AppOptions struct {
	// Relay is the WebSocket URL of the only relay that the app may connect to. If it is empty,
	// that is the relay at the origin that serves the app.
	Relay string
}

// App serves the web app below [AppPath], and answers 404 elsewhere. All its links are relative,
// so a proxy may put a prefix before the path. If [AppFiles] refuses the options,
// every request is answered with 500 and the reason.
func App(o AppOptions) http.Handler { return appAt(AppPath, o, "") }

// appAt serves the app below a path. It adds the elements in head to the head of the page.
func appAt(root string, o AppOptions, head string) http.Handler {
	all, policy, err := buildApp(o)
	if err != nil {
		return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			http.Error(uncachedErrors{w}, err.Error(), http.StatusInternalServerError)
		})
	}
	all["index.html"] = bytes.Replace(all["index.html"], []byte("<title>"), []byte(head+"<title>"), 1)
	assets := make(map[string]asset, len(all))
	for name, content := range all {
		assets[name] = newAsset(name, content, policy)
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w = uncachedErrors{w}
		h := w.Header()
		name, below := strings.CutPrefix(r.URL.Path, root)
		if name == "" {
			name = "index.html"
		}
		switch {
		case r.URL.Path+"/" == root:
			h.Set("Location", root[1:]) // http.Redirect would make it absolute, and lose a proxy's prefix
			w.WriteHeader(http.StatusFound)
		case !below || all[name] == nil:
			http.NotFound(w, r)
		case r.Method != http.MethodGet && r.Method != http.MethodHead:
			h.Set("Allow", "GET, HEAD")
			http.Error(w, "method not allowed", http.StatusMethodNotAllowed)
		default:
			h.Set("Content-Type", contentType(name))
			h.Set("Content-Security-Policy", policyHeader(name, policy))
			h.Set("Cross-Origin-Opener-Policy", "same-origin")
			h.Set("Cross-Origin-Resource-Policy", "same-origin")
			h.Set("X-Content-Type-Options", "nosniff")
			h.Set("Referrer-Policy", "no-referrer")
			h.Set("Cache-Control", cacheControl(name))
			assets[name].serve(w, r)
		}
	})
}

// policyHeader returns the Content-Security-Policy header for a file of the app. The service worker is bound by
// that of its own script, and connects only to its origin, from which it fills its cache.
func policyHeader(name, policy string) string {
	if name == workerModule {
		policy = fmt.Sprintf(appPolicy, "'self'")
	}
	return policy + "; frame-ancestors 'none'"
}

// isIcon reports whether a file is icon.svg or one of the PNG files that show the same drawing. iOS and Android
// take no SVG for the Home Screen or a notification.
func isIcon(name string) bool { return name == "icon.svg" || path.Ext(name) == ".png" }

func contentType(name string) string {
	if path.Ext(name) == ".png" {
		return "image/png"
	}
	return types[path.Ext(name)] + "; charset=utf-8"
}

// cacheControl returns the Cache-Control header for a file of the app.
func cacheControl(name string) string {
	switch {
	case strings.HasPrefix(name, releasePrefix), name == startScript:
		return "max-age=31536000, immutable"
	case name == "manifest.json", isIcon(name):
		return "max-age=86400" // these contain no code, and installed apps and notifications need stable URLs
	default:
		return "no-cache"
	}
}

// uncachedErrors forbids caching an error, including those of [http.ServeContent]. During an
// upgrade, a file that one process does not have may come from the next.
type uncachedErrors struct{ http.ResponseWriter }

func (w uncachedErrors) WriteHeader(status int) {
	if status >= http.StatusBadRequest {
		w.Header().Set("Cache-Control", "no-store")
	}
	w.ResponseWriter.WriteHeader(status)
}

// AppFiles returns the files of the web app by their slash-separated paths, for a static host.
// They need no special response headers: index.html carries the Content-Security-Policy.
func AppFiles(o AppOptions) (map[string][]byte, error) {
	all, _, err := buildApp(o)
	return all, err
}

// buildApp returns the app's files by path, and its Content-Security-Policy. It fills in the placeholders of the
// embedded sources and links the modules, which means bundling them into a few files (see link.go).
func buildApp(o AppOptions) (all map[string][]byte, policy string, err error) {
	source, err := relaySource(o.Relay)
	if err != nil {
		return nil, "", err
	}
	policy = fmt.Sprintf(appPolicy, source)
	all, err = readSources()
	if err != nil {
		return nil, "", err
	}
	for mark, icon := range map[string]string{"{{icon}}": "icon-192.png", "{{badge}}": "badge.png"} {
		all[workerModule] = bytes.ReplaceAll(all[workerModule], []byte(mark), []byte(dataURL("image/png", all[icon])))
	}
	fill := strings.NewReplacer("{{policy}}", policy, "{{relay}}", html.EscapeString(o.Relay), "{{logo}}", dataURL("image/svg+xml", all["icon.svg"]))
	all["index.html"] = []byte(fill.Replace(string(all["index.html"])))
	release, err := addRelease(all)
	all["index.html"] = bytes.ReplaceAll(all["index.html"], []byte("{{release}}"), []byte(release))
	return all, policy, err
}

// readSources returns the embedded files of the app. Those that are served beside index.html are moved there.
func readSources() (map[string][]byte, error) {
	all := map[string][]byte{}
	err := fs.WalkDir(webapp.Files, "page", func(file string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		switch name := strings.TrimPrefix(file, "page/"); name {
		case "app/index.html", "app/manifest.json", "app/" + startScript:
			all[path.Base(name)], err = webapp.Files.ReadFile(file)
		default:
			all[name], err = webapp.Files.ReadFile(file)
		}
		return err
	})
	return all, err
}

func dataURL(mediaType string, content []byte) string {
	return "data:" + mediaType + ";base64," + base64.StdEncoding.EncodeToString(content)
}

// addRelease replaces the modules and the styles by their linked forms, in a folder whose name is a hash of those files and
// index.html. It returns that name with a trailing slash. It also links the service worker, which imports from the new folder.
func addRelease(all map[string][]byte) (string, error) {
	common, err := linkLibrary(all, commonModules, bootModule, workerModule, clientModule)
	if err != nil {
		return "", err
	}
	boot, err := link(all, bootModule, common, "./"+path.Base(commonModules))
	if err != nil {
		return "", err
	}
	lazy, err := link(all, lazyModule, common, "./"+path.Base(commonModules))
	if err != nil {
		return "", err
	}
	files := map[string][]byte{bootModule: boot, lazyModule: lazy, commonModules: common.code}
	for name, content := range all {
		if path.Ext(name) == ".css" {
			files[name] = []byte(strings.Join(codeLines(string(content)), ""))
		}
	}
	// The hash covers index.html too, because a cached page detects an update only by a change of the folder's
	// name.
	sums := fmt.Appendf(nil, "%x index.html\n", sha256.Sum256(all["index.html"]))
	for _, name := range slices.Sorted(maps.Keys(files)) {
		sums = fmt.Appendf(sums, "%x %s\n", sha256.Sum256(files[name]), name)
	}
	release := fmt.Sprintf("%s%.12x/", releasePrefix, sha256.Sum256(sums))
	worker, err := link(all, workerModule, common, "./"+release+commonModules)
	if err != nil {
		return "", err
	}
	maps.DeleteFunc(all, func(name string, _ []byte) bool {
		return name != startScript && (path.Ext(name) == ".js" || path.Ext(name) == ".css")
	})
	for name, content := range files {
		all[release+name] = content
	}
	all[workerModule] = worker
	return release, nil
}

// relaySource returns the Content-Security-Policy source that allows the relay and nothing else.
func relaySource(relay string) (string, error) {
	if relay == "" {
		return "'self'", nil
	}
	u, err := url.Parse(relay)
	if err != nil || (u.Scheme != "wss" && u.Scheme != "ws") || u.User != nil || strings.Contains(relay, "#") {
		return "", errors.New("the relay must be a URL such as wss://relay.example/v1/ws, without a user name or a fragment")
	}
	if !policyHost.MatchString(u.Host) {
		return "", fmt.Errorf("a Content-Security-Policy cannot name the relay's host %q: use a DNS name", u.Host)
	}
	return u.Scheme + "://" + u.Host, nil
}
