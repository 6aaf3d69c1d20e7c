package browser

import (
	"bytes"
	"compress/gzip"
	"io"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
)

func sourcesOf(pairs ...string) map[string][]byte {
	all := map[string][]byte{}
	for i := 0; i < len(pairs); i += 2 {
		all[pairs[i]] = []byte(pairs[i+1])
	}
	return all
}

func TestLinkKeepsOrderAndDefinesEachModuleOnce(t *testing.T) {
	got, err := link(sourcesOf(
		"app/boot.js", "import {\r\n a as b } from \"../a.js\";\r\nfirst(b);\r\nawait import(\"./main.js\");\r\n",
		"app/main.js", "/**\n * import(\"types\") **/\nimport * as all from \"../a.js\";\n  // why\n/** @type {X} */ (all).a(\"//\");\n",
		"a.js", "export async function a() {}\nexport const $ = import.meta.url;\n",
	), "app/boot.js", library{}, "")
	const want = `// a.js
const module$1 = (() => {
async function a() {}
const $ = new URL("../a.js", import.meta.url).href;
return { a, $ };
})();
const {
 a: b } = module$1;
first(b);
// app/main.js
const module$2 = (() => {
const all = module$1;
(all).a("//");
return {  };
})();
`
	if err != nil || string(got) != want {
		t.Errorf("link returned %v and\n%s\nwant\n%s", err, got, want)
	}
}

func TestPageAndWorkerShareTheirModules(t *testing.T) {
	all, release := appFiles(t)
	seen := map[string]bool{}
	for _, name := range []string{release + commonModules, release + bootModule, workerModule} {
		for _, m := range regexp.MustCompile(`(?m)^// (\S+)\nconst module`).FindAllSubmatch(all[name], -1) {
			if seen[string(m[1])] {
				t.Errorf("%s has a second copy of %s", name, m[1])
			}
			seen[string(m[1])] = true
		}
	}
	if !seen["seal.js"] {
		t.Errorf("the files have only the modules %v, want seal.js among them", seen)
	}
}

func TestLinkRefusesWhatItWouldChange(t *testing.T) {
	for source, want := range map[string]string{
		`export let a = 1;`:          "must use only",
		`export default 1;`:          "must use only",
		`export { a };`:              "must use only",
		`import a from "./b.js";`:    "must use only",
		`f(() => import("./b.js"));`: "must use only",
		`import "./entry.js";`:       "cycle",
		`import "./gone.js";`:        "gone.js is missing",
	} {
		_, err := link(sourcesOf("entry.js", `import "./a.js";`, "a.js", source, "b.js", ""), "entry.js", library{}, "")
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("link(%s) = %v, want an error with %q", source, err, want)
		}
	}
}

// A browser refuses to import a name that is not exported, but in the linked app it would only be undefined.
func TestEveryImportedNameIsLinked(t *testing.T) {
	all, release := appFiles(t)
	for _, name := range []string{release + bootModule, "sw.js"} {
		code := string(all[release+commonModules]) + string(all[name])
		// Collect the names that each linked module returns, then check every destructuring import against them.
		exports := map[string]string{}
		for _, m := range regexp.MustCompile(`(?s)const (module\$\d+) = \(\(\) => \{.*?\breturn \{([^}]*)\};\n\}\)\(\);`).FindAllStringSubmatch(code, -1) {
			exports[m[1]] = " " + strings.ReplaceAll(m[2], ",", " ") + " "
		}
		imports := regexp.MustCompile(`const \{([^}]*)\} = (module\$\d+);`).FindAllStringSubmatch(code, -1)
		if len(imports) == 0 {
			t.Errorf("%s is not linked", name)
		}
		for _, m := range imports {
			for binding := range strings.SplitSeq(strings.TrimRight(m[1], ", \n"), ",") {
				imported, _, _ := strings.Cut(strings.TrimSpace(binding), ":")
				if !strings.Contains(exports[m[2]], " "+imported+" ") {
					t.Errorf("%s: %s is not among the exports%s", name, imported, exports[m[2]])
				}
			}
		}
	}
}

func TestAppIsCompressedForClientsThatAcceptIt(t *testing.T) {
	all, release := appFiles(t)
	app := App(AppOptions{})
	get := func(name, accepted, etag string) *httptest.ResponseRecorder {
		w := httptest.NewRecorder()
		r := httptest.NewRequest("GET", AppPath+name, nil)
		r.Header.Set("Accept-Encoding", accepted)
		r.Header.Set("If-None-Match", etag)
		app.ServeHTTP(w, r)
		return w
	}
	name := release + bootModule
	packed := get(name, "br, GZIP;q=0.5", "")
	reader, err := gzip.NewReader(packed.Body)
	if err != nil {
		t.Fatal(err)
	}
	if content, err := io.ReadAll(reader); err != nil || !bytes.Equal(content, all[name]) {
		t.Errorf("the gzip response decompresses to %d bytes, want the file's %d (error: %v)", len(content), len(all[name]), err)
	}
	if h := packed.Header(); h.Get("Content-Encoding") != "gzip" || h.Get("Vary") != "Accept-Encoding" {
		t.Errorf("the headers are %v, want gzip and Vary: Accept-Encoding", h)
	}
	etag := packed.Header().Get("ETag")
	if code := get(name, "gzip", etag).Code; code != 304 {
		t.Errorf("unchanged: status %d, want 304", code)
	}
	for _, accepted := range []string{"", "br", "gzip; q=0", "gzip;q=x"} {
		if w := get(name, accepted, etag); w.Header().Get("Content-Encoding") != "" || !bytes.Equal(w.Body.Bytes(), all[name]) {
			t.Errorf("%q: status %d with %v, want the uncompressed file", accepted, w.Code, w.Header())
		}
	}
	if w := get("badge.png", "gzip", ""); !bytes.Equal(w.Body.Bytes(), all["badge.png"]) {
		t.Error("an image is compressed again")
	}
}

// On AWS the page may connect only to the WebSocket API, which is another host.
func TestWorkerMayFetchTheApp(t *testing.T) {
	app := App(AppOptions{Relay: "wss://relay.example/prod"})
	if policy := fetch(app, "GET", AppPath+"sw.js", "").Header().Get("Content-Security-Policy"); !strings.Contains(policy, "connect-src 'self';") {
		t.Errorf("the worker has the policy %s, want connect-src 'self'", policy)
	}
}

// Each cold start of a function on AWS pays this once.
func BenchmarkBuildApp(b *testing.B) {
	for b.Loop() {
		if _, err := AppFiles(AppOptions{}); err != nil {
			b.Fatal(err)
		}
	}
}

func TestLinkRefusesLiteralsThatSpanLines(t *testing.T) {
	for source, wantRefusal := range map[string]bool{
		"a = `first\nthen: https://example.org/x`;": true,
		"a = `first\r\n\r\n  // second`;":           true,
		"a = `${f(\nb)}, c`;":                       true,
		"a = `${f({}, `b`)} \\`\nc`;":               true,
		"f(\"`\", `a\nb`);":                         true,
		"f(/`/, `a\nb`);":                           true,
		"f(a / 2, `b / c\nd`);":                     true,
		"a = \"b\\\n, c\";":                         true,
		"f(); /* see\nhttps://example.org */":       true,
		"a = `it's ${f({ b: `}` })} //`;":           false,
		"a = /[/`]\\/*/.test('`'); // `":            false,
		"f(/* ` */ a / 2, \"/*\");":                 false,
		"/**\n * `\n */\nf();":                      false,
	} {
		_, err := link(sourcesOf("entry.js", source), "entry.js", library{}, "")
		if (err != nil) != wantRefusal {
			t.Errorf("link(%q) returned the error %v, want a refusal: %t", source, err, wantRefusal)
		}
	}
}
