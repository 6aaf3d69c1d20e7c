//go:build unix

package agents

import (
	"slices"
	"strings"
	"testing"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/computer/presence"
)

func openCodeRequest(t *testing.T, members string) *Prompt {
	t.Helper()
	return readOpenCode(noNotes, parse(t, `{"hook_event_name":"permission.asked","cwd":"/work/shop",`+members+`}`)).Prompt
}

func TestOpenCode2CardShowsTheWholeCall(t *testing.T) {
	const (
		diff  = "--- a\n+++ a\n@@ -1,1 +1,1 @@\n-one\n+two\n"
		patch = `"patch":"--- a\n+++ a\n@@ -1,1 +1,1 @@\n-one\n+two\n"`
		dir   = "|working directory=/work/shop"
	)
	for name, c := range map[string]struct{ members, want string }{
		"a command": {`"permission":"shell","patterns":["ls"],"arguments":{"command":"ls","workdir":"/etc"}`,
			"shell: ls|command=ls" + dir + "|workdir=/etc"},
		"a command that another plugin has changed": {`"permission":"shell","patterns":["rm a"],"arguments":{"command":"ls"}`,
			"shell: ls|command=ls" + dir + "|patterns=[\n  \"rm a\"\n]"},
		"an edit": {`"permission":"edit","patterns":["a"],"metadata":{"files":[{"file":"a",` + patch + `,"status":"modified"}]},"arguments":{"path":"a"}`,
			"edit: a|=" + diff + dir},
		"a patch": {`"permission":"edit","patterns":["a","b"],"metadata":{"filepath":"a, b","diff":"both","files":[{"file":"a",` + patch + `},{"file":"b",` + patch + `,"status":"deleted"}]}`,
			"edit: a, b|deletes b=" + diff + diff + dir},
		"a move": {`"permission":"edit","patterns":["a","b"],"metadata":{"files":[{"file":"b",` + patch + `}]}`,
			"edit: b|=" + diff + dir + "|patterns=[\n  \"a\",\n  \"b\"\n]"},
		"an unknown member": {`"permission":"edit","patterns":["a"],"metadata":{"files":[{"file":"a","patch":"p\n","mode":755}]}`,
			"edit: a|=p\n" + dir + "|files=[\n  {\n    \"file\": \"a\",\n    \"patch\": \"p\\n\",\n    \"mode\": 755\n  }\n]"},
		"an edit without a diff": {`"permission":"edit","patterns":["a"],"arguments":{"path":"a","newString":"two"}`,
			"edit: a" + dir + "|patterns=[\n  \"a\"\n]|path=a|newString=two"},
	} {
		if got := shown(openCodeRequest(t, `"version":2,`+c.members).Card); got != c.want {
			t.Errorf("the card for %s shows %q, want %q", name, got, c.want)
		}
	}
}

func TestOpenCodeCardSaysHowLongARuleLasts(t *testing.T) {
	for members, want := range map[string]string{
		`"permission":"bash","always":["ls *"]`:                               "bash(ls *)\nuntil OpenCode is restarted",
		`"version":2,"permission":"shell","save":["ls *"],"project":"1f"`:     "shell(ls *)\nstored until you remove it, for this project and its other checkouts",
		`"version":2,"permission":"shell","save":["ls *"],"project":"global"`: "shell(ls *)\nstored until you remove it, for every repository that has no commit and no remote",
		`"version":2,"permission":"shell"`:                                    "",
		`"version":2,"permission":"external_directory","save":["/etc/*"]`:     "",
	} {
		got := ""
		for _, option := range openCodeRequest(t, members).Card.Options {
			got += option.Detail
		}
		if got != want {
			t.Errorf("for %s the rule is %q, want %q", members, got, want)
		}
	}
}

func TestOpenCode2FormIsAnnounced(t *testing.T) {
	p := readOpenCode(noNotes, parse(t, `{"hook_event_name":"form.created","version":2,"id":"frm_1","title":"Sign in"}`)).Prompt
	if p.Card != nil || !strings.Contains(p.Notice.Body, "Sign in") {
		t.Errorf("a form has the card %v and the notice %q, want only a notice with its title", p.Card, p.Notice.Body)
	}
}

func TestOpenCode2ClientsAreFound(t *testing.T) {
	// No process has a negative PID, so none of these has variables.
	process := func(pid int, terminal, dir, line string) presence.Process {
		return presence.Process{PID: -pid, Terminal: terminal, Dir: dir, Args: strings.Fields(line)}
	}
	service := process(1, "", "/work/shop", "/bin/opencode serve --service")
	private := process(2, "", "/work/shop", "/bin/opencode serve --stdio")
	inShop := process(3, "/dev/pts/1", "/work/shop", "opencode")
	inBlog := process(4, "/dev/pts/2", "/work/blog", "opencode2 mini")
	runInShop := process(5, "/dev/pts/3", "/work/shop", "opencode run task")
	runInBlog := process(6, "", "/work/blog", "opencode run task")
	resumed := process(7, "", "/work/blog", "opencode run --session=ses_1 task")
	runOnWindows := process(8, "", "", "opencode.exe run task")
	runAlone := process(9, "", "/work/shop", "opencode run --standalone task")
	continued := process(10, "", "/work/blog", "opencode run --continue task")
	unquoted := process(11, "", "/work/shop", "opencode run repair the serve command")
	const (
		typed    = `"session.prompt"`
		scripted = `"session.prompt","mayBeRun":true`
	)
	type processes = presence.Processes
	shared := processes{service, runInShop} // the client that has started the service is its parent
	for name, c := range map[string]struct {
		event               string
		all, ancestry, want processes
		headless            bool
	}{
		"a terminal beside a run":       {typed, processes{inShop, inBlog, runInShop}, shared, processes{inShop}, false},
		"a run beside a terminal":       {scripted, processes{inShop, runInShop, runInBlog}, shared, processes{runInShop}, true},
		"runs of other sessions":        {scripted, processes{inShop, runInBlog, runAlone}, shared, processes{inShop}, false},
		"a run that resumes a session":  {scripted, processes{resumed}, shared, processes{resumed}, true},
		"a run without a directory":     {scripted, processes{runOnWindows}, shared, processes{runOnWindows}, true},
		"a run that continues its own":  {scripted, processes{continued, runInShop}, shared, processes{runInShop}, true},
		"a task with the word serve":    {scripted, processes{service, unquoted}, shared, processes{unquoted}, true},
		"an editor's instruction":       {typed, processes{service, inBlog}, shared, nil, false},
		"a standalone run":              {scripted, processes{inShop}, processes{private, runAlone}, processes{runAlone}, true},
		"a terminal of another project": {`"permission.asked"`, processes{service, inBlog}, shared, processes{inBlog, service}, false},
		"the end of a turn":             {`"session.idle"`, processes{service, inShop}, shared, processes{inShop}, false},
		"the end without a terminal":    {`"session.idle"`, processes{service}, shared, processes{service}, false},
		"the end of a run that is gone": {`"session.idle","headless":true`, processes{inShop}, shared, processes{service}, true},
	} {
		in := parse(t, `{"version":2,"cwd":"/work/shop","hook_event_name":`+c.event+`}`)
		got := locateOpenCode(cli.Env{}, in, c.all, c.ancestry)
		samePID := func(a, b presence.Process) bool { return a.PID == b.PID }
		if got.Headless != c.headless || !slices.EqualFunc(got.Processes, c.want, samePID) {
			t.Errorf("%s: found %v, headless %v, want %v and %v", name, got.Processes, got.Headless, c.want, c.headless)
		}
	}
}
