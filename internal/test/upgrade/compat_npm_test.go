//go:build long

package upgrade

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"blindpost/internal/test/harness"
	"blindpost/shared/client/skald"
)

const packScript = "packaging/npm/pack"

// Today's npm package must have the newest release's types, and run a program of that release.
func TestCompatNpm(t *testing.T) {
	app := installPackages(t, only(t, newest))
	wantNone(t, npmTypeBreaks(app))
	// The first run shows that the program is right for the release.
	wantNone(t, npmProgramBreaks(t, app, "released", "released"))
	wantNone(t, npmProgramBreaks(t, app, "current", "current"))
}

// Today's npm package must open the store of each release whole.
func TestCompatNpmStore(t *testing.T) {
	eachRelease(t, sinceNpm, func(t *testing.T, _ release, old tree) {
		wantNone(t, npmProgramBreaks(t, installPackages(t, old), "released", "current"))
	})
}

// The check must report a deliberately narrowed parameter and a deliberately renamed database.
func TestCompatNpmPlanted(t *testing.T) {
	t.Parallel()
	app := installPackages(t, current)
	plant := func(file, good, bad string) {
		path := "node_modules/current/client/" + file
		check(os.WriteFile(filepath.Join(app.dir, path), []byte(strings.Replace(app.read(path), good, bad, 1)), 0o600))
	}
	plant("index.d.ts", " send(kind: string", ` send(kind: "narrowed"`)
	plant("indexeddb.js", `"blindpost-client"`, `"renamed"`)
	wantBreaks(t, npmTypeBreaks(app), "narrowed")
	wantBreaks(t, npmProgramBreaks(t, app, "released", "current"), "the pairing is gone")
}

var npmTools = sync.OnceValue(func() string {
	must(current.run(".ci/tool", "npm", "compat-npm", "typescript@7.1.2", "ws@8.23.4", "fake-indexeddb@6.2.9"))
	return filepath.Join(current.dir, ".tools", "compat-npm", "node_modules")
})

// installPackages makes an app with the files of testdata/npm. It imports the tarball of old as "released", and
// today's as "current".
func installPackages(t *testing.T, old tree) tree {
	parent := t.TempDir()
	check(os.Symlink(npmTools(), filepath.Join(parent, "node_modules")))
	app := tree{"app", filepath.Join(parent, "app")}
	check(os.CopyFS(app.dir, os.DirFS("testdata/npm")))
	for name, source := range map[string]tree{"released": old, "current": current} {
		tarball := strings.TrimSpace(must(source.run(packScript, t.TempDir())))
		folder := filepath.Join(app.dir, "node_modules", name)
		check(os.MkdirAll(folder, 0o700))
		must(app.run("tar", "-xzf", tarball, "-C", folder, "--strip-components=1"))
		// TypeScript takes two packages with the same name and version for one.
		manifest := filepath.Join(folder, "package.json")
		renamed := strings.Replace(string(must(os.ReadFile(manifest))), "blindpost-client", name, 1)
		check(os.WriteFile(manifest, []byte(renamed), 0o600))
	}
	return app
}

func npmTypeBreaks(app tree) []string {
	tsc := filepath.Join(npmTools(), ".bin", "tsc")
	if _, err := app.run(tsc, "--noEmit", "--strict", "--skipDefaultLibCheck", "--module", "nodenext", "types.mts"); err != nil {
		return []string{err.Error()}
	}
	return nil
}

// npmProgramBreaks runs program.mjs, which fills its store with the package first and goes on with second.
func npmProgramBreaks(t *testing.T, app tree, first, second string) []string {
	s := newSite(t)
	pushHost := refuser().Listener.Addr().String()
	s.serve(t, current.binary(t), "--web-push-hosts", pushHost)
	return breaksOf(t, func(t testing.TB) {
		c := startAppComputer(t, s)
		code := must(must(c.StartPairing(t.Context(), 2*patience)).QR.Marshal())
		subscription := harness.Subscription(t, "https://"+pushHost+"/phone")
		env := []string{"NODE_EXTRA_CA_CERTS=" + s.cert.Cert}
		program := harness.StartMerged(t, command(app.dir, env, "node", "program.mjs", first, second, string(code), subscription))
		program.Line("Ready.")
		c.wantKinds("hello", "first")
		c.sendTexts("read", "unread 1", "unread 2")
		program.Line("Closed.")
		c.sendTexts("waiting")
		program.Input(c.pushOf("pushed") + "\n").Ends(0)
		c.wantKinds("unsent", "last", "logout")
	})
}

// appComputer is the other end of program.mjs.
type appComputer struct {
	*skald.Agent
	t     testing.TB
	kinds chan string // of the received messages, or why one was dropped
}

func startAppComputer(t testing.TB, s *site) *appComputer {
	c := &appComputer{t: t, kinds: make(chan string, 100)}
	config := skald.Config{Store: &skald.MemoryStore{}, Dial: skald.DialOptions{TLSConfig: s.tls()}, OnEvent: c.record}
	c.Agent = must(skald.NewAgent(skald.AgentConfig{Config: config, URL: "wss://" + s.address, Policy: skald.TrustRelay}))
	go c.Run(t.Context())
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	check(c.WaitConnected(ctx))
	return c
}

func (c *appComputer) record(_ context.Context, e skald.Event) {
	switch e := e.(type) {
	case skald.Message:
		c.kinds <- string(e.Payload.Kind)
	case skald.Dropped:
		c.kinds <- e.Err.Error()
	}
}

func (c *appComputer) wantKinds(kinds ...string) {
	for _, want := range kinds {
		select {
		case got := <-c.kinds:
			if got != want {
				c.t.Fatalf("the computer got %q, want %q", got, want)
			}
		case <-time.After(patience):
			c.t.Fatalf("the computer got nothing, want %q", want)
		}
	}
}

func (c *appComputer) sendTexts(texts ...string) {
	for _, text := range texts {
		payload := must(c.NewPayload("note", map[string]string{"text": text}))
		check(c.Send(c.t.Context(), c.Peers()[0].Key, payload, false))
	}
}

// pushOf returns the JSON of a Web Push with a message that the phone has not received.
func (c *appComputer) pushOf(text string) string {
	phone := c.Peers()[0]
	session := must(skald.NewSession(c.Identity(), skald.RoleAgent, phone.Key, phone.Exchange))
	payload := must(c.NewPayload("note", map[string]string{"text": text}))
	sealed := must(session.Seal(math.MaxInt64, must(payload.Marshal())))
	namespace := c.Identity().Namespace()
	return fmt.Sprintf(`{"ns":"%x","n":"%x","c":%s}`, namespace[:], sealed.Nonce, must(json.Marshal(sealed.Ciphertext)))
}
