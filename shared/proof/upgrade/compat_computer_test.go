//go:build judges

package upgrade

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func asks(r release) bool   { return r.asks }
func setsUp(r release) bool { return r.setsUp }

func lacksGuards(r release) bool { return r.asks && !r.guards }

// eachUpgrade runs a parallel subtest with the binary of each release that has a feature.
func eachUpgrade(t *testing.T, has func(release) bool, test func(t *testing.T, r release, old, now string)) {
	t.Parallel()
	for _, r := range releases {
		if has(r) {
			t.Run(r.commit, func(t *testing.T) {
				t.Parallel()
				test(t, r, r.checkout(t).binary(t), current.binary(t))
			})
		}
	}
}

// eachBinary runs a scenario with the current binary, and with that of each release that has a feature. The runs of
// the releases show that the scenario expects nothing but what they did.
func eachBinary(t *testing.T, has func(release) bool, scenario func(*computer)) {
	eachUpgrade(t, has, func(t *testing.T, _ release, old, _ string) {
		wantNone(t, computerBreaks(t, old, old, scenario))
	})
	t.Run("current", func(t *testing.T) {
		t.Parallel()
		wantNone(t, computerBreaks(t, current.binary(t), current.binary(t), scenario))
	})
}

// computer is the home folder of a user of `blindpost ask`, with the state in its default place.
type computer struct {
	testing.TB
	site   *site
	home   string
	binary string // of the commands
}

// computerBreaks runs a scenario beside a relay. The relay does not limit the rate, so that no scenario waits for it.
func computerBreaks(t *testing.T, relay, commands string, scenario func(*computer)) []string {
	c := &computer{site: newSite(t), home: t.TempDir(), binary: commands}
	t.Cleanup(func() { execute(c.home, nil, c.binary, "daemon", "stop") })
	return breaksOf(t, func(t testing.TB) {
		c.TB = t
		c.serve(relay)
		scenario(c)
	})
}

func (c *computer) serve(relay string) { check(c.site.serve(c, relay, "--messages-per-minute", "0")) }

func (c *computer) start(args ...string) running { return c.pipe("", args...) }

func (c *computer) pipe(input string, args ...string) running {
	return begin(c.Context(), c.home, nil, input, c.binary, args...)
}

// install points the `blindpost` in PATH at the binary of the commands, as a package manager does, and returns
// that PATH.
func (c *computer) install() []string {
	bin := filepath.Join(c.home, "bin")
	check(os.RemoveAll(bin))
	check(os.Mkdir(bin, 0o700))
	check(os.Symlink(c.binary, filepath.Join(bin, "blindpost")))
	return []string{"PATH=" + bin + string(os.PathListSeparator) + os.Getenv("PATH")}
}

// want checks the exit status and all of the standard output.
func (c *computer) want(r running, status int, stdout string) {
	c.wantMatch(r, status, "^"+regexp.QuoteMeta(stdout)+"$")
}

func (c *computer) wantMatch(r running, status int, pattern string) {
	if o := r.outcome(); o.status != status || !regexp.MustCompile(pattern).MatchString(o.stdout) {
		c.Errorf("%.80q: prints %.400q with %s; want %q with %d", r.Args[1:], o.stdout, o, pattern, status)
	}
}

// require ends the scenario unless a command has an exit status, where the next step would only wait.
func (c *computer) require(r running, status int) {
	if o := r.outcome(); o.status != status {
		c.Fatalf("%.120q: has %s; want %d", r.Args[1:], o, status)
	}
}

// wantStatuses runs command lines of which only the exit status is promised, because they print text for people.
func (c *computer) wantStatuses(statuses map[string]int) {
	for line, status := range statuses {
		c.wantMatch(c.start(strings.Fields(line)...), status, "")
	}
}

// wantJSON checks the exit status, and that the output is one line with all that is in want.
func (c *computer) wantJSON(r running, status int, want string) {
	o := r.outcome()
	if o.status != status || !oneLine.MatchString(o.stdout) || !includesJSON(o.stdout, want) {
		c.Errorf("%.80q: prints %.400q with %s; want %s with %d", r.Args[1:], o.stdout, o, want, status)
	}
}

var oneLine = regexp.MustCompile(`^.+\n$`)

// includesJSON is includes for two texts.
func includesJSON(got, want string) bool {
	var gotValue, wantValue any
	check(json.Unmarshal([]byte(want), &wantValue))
	return json.Unmarshal([]byte(got), &gotValue) == nil && includes(gotValue, wantValue)
}

// includes compares JSON values. An object may have more members than want, "?" stands for any text, -1 for any
// number, and null for a member that is absent.
func includes(got, want any) bool {
	switch want := want.(type) {
	case map[string]any:
		object, ok := got.(map[string]any)
		for name, member := range want {
			ok = ok && includes(object[name], member)
		}
		return ok
	case []any:
		list, ok := got.([]any)
		return ok && slices.EqualFunc(list, want, includes)
	}
	return got == want || (want == "?" || want == -1.0) && reflect.TypeOf(got) == reflect.TypeOf(want)
}

// daemon is the process id of the background process.
func (c *computer) daemon() int {
	var status struct{ PID int }
	check(json.Unmarshal([]byte(c.start("daemon", "status", "--json").outcome().stdout), &status))
	return status.PID
}

// handset is `blindpost client` in the role of a phone.
type handset struct {
	chat
	dir string // has its state
}

// firstPairing are the flags of `pair` that a state remembers.
func (c *computer) firstPairing() []string {
	return []string{"--relay", "wss://" + c.site.address + "/v1/ws", "--ca", c.site.cert.Cert, "--computer", "desk"}
}

// pair lets in a phone whose digits are those that `pair` shows, and returns it connected.
func (c *computer) pair(binary, name string, flags ...string) handset {
	pair := converse(c, c.binary, c.home, append([]string{"pair", "--name", name}, flags...)...)
	p := handset{dir: c.TempDir()}
	p.chat = startChat(c, c.site, binary, "client", p.dir, "--pair", pair.expect("https://"+c.site.address+"/app/#"))
	pair.expect(captures(`(\d{5}(?: \d{5}){5})`, p.expect("  digits  "))[0])
	pair.expect("y or n?")
	pair.enter("y")
	pair.expect("Paired with " + name + ".")
	check(pair.wait())
	p.quit() // it would find out only at its next attempt, after seconds
	return c.wake(p, binary)
}

// wake starts a phone again, and returns before it has connected.
func (c *computer) wake(p handset, binary string) handset {
	return handset{startChat(c, c.site, binary, "client", p.dir), p.dir}
}

// reply waits for a request to be listed with all its lines, and answers it.
func (p handset) reply(command, title string, lines ...string) {
	p.replyToHook(command, title, lines...)
	p.expect(fmt.Sprintf("The agent has taken your answer to %q.", title))
}

// replyToHook does not wait to hear that the answer was taken. The release said so even if the prompt had been
// answered at the terminal, which a hook cannot know.
func (p handset) replyToHook(command, title string, lines ...string) {
	p.expect("- " + title)
	for _, line := range lines {
		p.expect(line)
	}
	p.enter(command)
	p.expect(fmt.Sprintf("Sending %s for %q.", strings.Fields(command)[0], title))
}

// approve waits for a request with a text, whatever its title is, and approves it.
func (p handset) approve(text string) {
	p.expect(text)
	p.enter("/approve")
	p.expect("Sending /approve")
}

// permissionRequest is what a coding agent writes to its hook.
func permissionRequest(command string) string {
	return fmt.Sprintf(`{"hook_event_name":"PermissionRequest","cwd":"/srv/shop","tool_name":"Bash","tool_input":{"command":%q}}`, command)
}

const allowed = `{"hookSpecificOutput":{"decision":{"behavior":"allow"},"hookEventName":"PermissionRequest"}}`
