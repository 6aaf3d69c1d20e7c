package browser

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// releaseFolder matches the folder that holds the app's code, which is named after a hash of its content. The
// app's store.js strips this pattern from its own URL, so that it finds its stored keys again after an update.
var releaseFolder = regexp.MustCompile(`release-[0-9a-f]{24}/`)

func appFiles(t *testing.T) (all map[string][]byte, release string) {
	t.Helper()
	all, err := AppFiles(AppOptions{})
	if err != nil {
		t.Fatal(err)
	}
	release = string(releaseFolder.Find(all["index.html"]))
	if release == "" {
		t.Fatal("index.html names no release")
	}
	return all, release
}

func TestAppCacheHeaders(t *testing.T) {
	const forever, day = "max-age=31536000, immutable", "max-age=86400"
	_, release := appFiles(t)
	app := App(AppOptions{})
	for name, want := range map[string]string{
		"": "no-cache", "index.html": "no-cache", "sw.js": "no-cache",
		"manifest.json": day, "icon.svg": day,
		"start-1.js": forever, release + "app/boot.js": forever, release + "app/style.css": forever,
	} {
		first := fetch(app, "GET", AppPath+name, "")
		again := fetch(app, "GET", AppPath+name, first.Header().Get("ETag"))
		for status, w := range map[int]*httptest.ResponseRecorder{200: first, 304: again} {
			if got := w.Header().Get("Cache-Control"); w.Code != status || got != want {
				t.Errorf("%q: status %d with %q, want %d with %q", name, w.Code, got, status, want)
			}
		}
	}
}

func TestAppErrorsAreNotCached(t *testing.T) {
	_, release := appFiles(t)
	for _, c := range []struct {
		relay, method, name, header, value string
		want                               int
	}{
		{method: "GET", name: "release-" + strings.Repeat("0", 24) + "/seal.js", want: 404},
		{method: "GET", name: release, want: 404},
		{method: "GET", name: release + "index.html", want: 404},
		{method: "GET", name: release + "sw.js", want: 404},
		{method: "POST", name: release + bootModule, want: 405},
		{method: "GET", name: release + bootModule, header: "If-Match", value: `"other"`, want: 412},
		{method: "GET", name: release + bootModule, header: "Range", value: "bytes=9999999-", want: 416},
		{relay: "no URL", method: "GET", name: release + bootModule, want: 500},
	} {
		w := httptest.NewRecorder()
		r := httptest.NewRequest(c.method, AppPath+c.name, nil)
		r.Header.Set(c.header, c.value)
		App(AppOptions{Relay: c.relay}).ServeHTTP(w, r)
		if got := w.Result().Header.Get("Cache-Control"); w.Code != c.want || got != "no-store" {
			t.Errorf("request %+v: got status %d with Cache-Control %q, want the listed status and no-store", c, w.Code, got)
		}
	}
}

func TestAppLoadsCodeFromOneRelease(t *testing.T) {
	all, release := appFiles(t)
	code := regexp.MustCompile(`"(?:\./)?([^" ]+\.(?:js|css))"`)
	links := code.FindAllSubmatch(all["index.html"], -1)
	if len(links) < 2 {
		t.Errorf("index.html has %d links to code, want at least 2", len(links))
	}
	for _, link := range links {
		if target := string(link[1]); !strings.HasPrefix(target, release) && target != "start-1.js" {
			t.Errorf("index.html loads %s from outside the release", target)
		}
	}
	for name, want := range map[string]string{release + bootModule: "./common.js", "sw.js": "./" + release + commonModules} {
		lines := strings.Split(string(all[name]), "\n")
		if !strings.HasSuffix(lines[0], ` from "`+want+`";`) || slices.ContainsFunc(lines[1:], usesModules) {
			t.Errorf("%s loads other code than %s", name, want)
		}
	}
	if !bytes.Contains(all[release+commonModules], []byte(strings.TrimSuffix(releaseFolder.String(), "/"))) {
		t.Error("store.js does not know the release's folder, so phones would lose their keys")
	}
	for name := range all {
		isCode := strings.HasSuffix(name, ".js") || strings.HasSuffix(name, ".css")
		if isCode && !strings.HasPrefix(name, release) && name != "sw.js" && name != "start-1.js" {
			t.Errorf("%s is served outside the release, although nothing loads it", name)
		}
	}
}

func TestReleaseChangesWithEachOfItsFiles(t *testing.T) {
	originals, err := readSources()
	if err != nil {
		t.Fatal(err)
	}
	originals["sw.js"] = []byte(`import "./seal.js";` + "\n")
	releaseOf := func(files map[string][]byte) string {
		name, err := addRelease(maps.Clone(files))
		if err != nil {
			t.Fatal(err)
		}
		return name
	}
	unchanged := releaseOf(originals)
	if again := releaseOf(originals); again != unchanged {
		t.Errorf("addRelease named the same files %s and %s, want one name", unchanged, again)
	}
	for name, inRelease := range map[string]bool{
		"index.html": true, "seal.js": true, "app/main.js": true, "app/style.css": true, "sw.js": false, "manifest.json": false,
	} {
		changed := maps.Clone(originals)
		changed[name] = append(bytes.Clone(originals[name]), ';')
		if isNew := releaseOf(changed) != unchanged; isNew != inRelease {
			t.Errorf("after a change to %s, want a new release name: %t, got: %t", name, inRelease, isNew)
		}
	}
}

func TestStartScriptNeverChanges(t *testing.T) {
	all, _ := appFiles(t)
	script := bytes.ReplaceAll(all["start-1.js"], []byte("\r"), nil) // Git on Windows may add them
	if sum := fmt.Sprintf("%.12x", sha256.Sum256(script)); sum != "e3e4c9d0d1b9bbf63ece98e3" {
		t.Errorf("start-1.js has the hash %s, but browsers keep the old one: add start-2.js instead", sum)
	}
}

// Cloudflare's Rocket Loader rewrites a script unless it has this attribute, which must stand before src.
func TestScriptsOptOutOfRocketLoader(t *testing.T) {
	all, _ := appFiles(t)
	served := httptest.NewRecorder()
	App(AppOptions{}).ServeHTTP(served, httptest.NewRequest("GET", AppPath, nil))
	for name, page := range map[string]string{"exported": string(all["index.html"]), "served": served.Body.String()} {
		scripts := strings.Count(page, "<script")
		if optedOut := strings.Count(page, `<script data-cfasync="false" `); scripts == 0 || optedOut != scripts {
			t.Errorf("%d of the %s page's %d scripts begin with data-cfasync, want all", optedOut, name, scripts)
		}
	}
}
