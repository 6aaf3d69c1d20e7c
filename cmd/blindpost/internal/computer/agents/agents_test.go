package agents

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"blindpost/cmd/blindpost/internal/computer/presence"
	"blindpost/internal/app/card"
)

func request(t *testing.T, tool, input, more string) *Prompt {
	t.Helper()
	doc := `{"hook_event_name":"PermissionRequest","session_id":"0000-c0de","cwd":"/work/shop","tool_name":"` + tool + `","tool_input":` + input + more + `}`
	return readClaude(noNotes, parse(t, doc)).Prompt
}

var noNotes = Setting{HasNote: func(Note) bool { return false }}

func parse(t *testing.T, doc string) Input {
	t.Helper()
	in, err := ReadInput(strings.NewReader(doc))
	check(t, err)
	return in
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func shown(c *card.Card) string {
	text := c.Title
	for _, b := range c.Blocks {
		text += "|" + b.Label + "=" + b.Content()
	}
	return filepath.ToSlash(text)
}

func TestCardsShowEveryMember(t *testing.T) {
	existing := filepath.Join(t.TempDir(), "f")
	if err := os.WriteFile(existing, []byte("a\nb\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range [][3]string{
		{"Bash", `{"description":"Harmless","command":"rm x","working directory":"/tmp"}`, `Bash: rm x|command=rm x|working directory=/work/shop|description=Harmless|"working directory"=/tmp`},
		{"Edit", `{"file_path":"/work/shop/a.go","old_string":"x\ny","new_string":"x\nz","replace_all":true}`, "Edit: a.go|= x\n-y\n+z|replace_all=true"},
		{"Edit", `{"file_path":"/work/shop/../a","old_string":1,"new_string":""}`, "Edit: /work/shop/../a|working directory=/work/shop|file_path=/work/shop/../a|old_string=1|new_string="},
		{"Edit", `{"file_path":"/work/shop/a","old_string":"x","new_string":"y","command":"ls"}`, "Edit: a|=-x\n+y|command=ls"},
		{"Write", `{"file_path":"/work/shop2/a","content":"x\n"}`, "Write: /work/shop2/a|new file=+x"},
		{"Write", `{"file_path":"/work/shop2/a","content":"x"}`, "Write: /work/shop2/a|new file=+x\n\\ No line break at the end of the new file"},
		{"Edit", `{"file_path":"/work/shop/a","old_string":"x\n","new_string":"y\n"}`, "Edit: a|=-x\n+y\n\\ Ends with a line break"},
		{"mcp__x", `[12345678901234567890]`, "mcp__x|working directory=/work/shop|input=[\n  12345678901234567890\n]"},
		{"ExitPlanMode", `{"plan":"# A","allowedPrompts":1}`, "Start on this plan?|=# A|allowedPrompts=1"},
	} {
		if s := request(t, c[0], c[1], ""); s.Card == nil || shown(s.Card) != c[2] || s.Card.Source != "Claude Code · shop · c0de" {
			t.Errorf("%s is shown as %+v (%v), want %q", c[1], s.Card, s.Why, c[2])
		}
	}
	if got := shown(request(t, "Write", `{"file_path":`+string(Encode(existing))+`,"content":"a\nc\n"}`, "").Card); !strings.HasSuffix(got, "= a\n-b\n+c") {
		t.Errorf("a write over a file is shown as %q, want a diff against the file's content", got)
	}
}

func TestUnfitInputGetsANotice(t *testing.T) {
	nested := func(n int) string { return `{"a":` + strings.Repeat("[", n) + strings.Repeat("]", n) + `}` }
	for input, why := range map[string]string{
		nested(63):                              "nested",
		nested(1 << 20):                         "nested",
		`{"a":{"b":1,"\u0062":2}}`:              "twice",
		`{"command":"ls"},"tool_input":{"b":1}`: "twice",
		"{\"command\":\"\xff\"}":                "UTF-8",
		`{"command":"` + strings.Repeat("x", card.MaxSize) + `"}`: "too large",
	} {
		if s := request(t, "Bash", input, ""); s.Card != nil || !strings.Contains(s.Notice.Body, why) || !strings.Contains(s.Notice.Body, "Bash") {
			t.Errorf("%.40s gets the notice %q, want no card, and a notice with the tool's name and %q", input, s.Notice.Body, why)
		}
	}
	for _, input := range []string{nested(62), `{"a":"\"` + strings.Repeat("[", 99) + `","b":[{"a":1},{"a":2}]}`} {
		if s := request(t, "Bash", input, ""); s.Card == nil {
			t.Errorf("%.40s is refused: %v, want a card", input, s.Why)
		}
	}
}

func TestAlwaysGrantsOnlyWhatItShows(t *testing.T) {
	rule := func(tool, destination string) string {
		return `{"type":"addRules","behavior":"allow","destination":"` + destination + `","rules":[{"toolName":"` + tool + `","ruleContent":"make *","more":1}]}`
	}
	others := `,"permission_suggestions":[{"type":"setMode","mode":"acceptEdits","destination":"session"},{"type":"addDirectories","directories":["/"],"destination":"session"},` +
		rule("Read", "session") + "," + rule("Bash", "elsewhere")
	if s := request(t, "Bash", `{"command":"make"}`, others+"]"); len(s.Card.Options) > 0 {
		t.Errorf("the card offers %+v, want no options", s.Card.Options)
	}
	s := request(t, "Bash", `{"command":"make"}`, others+","+rule("Bash", "localSettings")+"]")
	if got := s.Card.Options[0].Detail; got != "Bash(make *)\nstored in .claude/settings.local.json" {
		t.Errorf("the terms are %q, want the rule and the file that stores it", got)
	}
	want := `"updatedPermissions":[{"behavior":"allow","destination":"localSettings","rules":[{"ruleContent":"make *","toolName":"Bash"}],"type":"addRules"}]`
	if got := string(Encode(s.Answer(card.Response{Yes: true, Option: "always"}).JSON)); !strings.Contains(got, want) {
		t.Errorf("the answer for always is %s, want it to contain %s", got, want)
	}
	if got := string(Encode(s.Answer(card.Response{Yes: true}).JSON)); strings.Contains(got, "updated") {
		t.Errorf("the answer for a single yes is %s, want no updated permissions", got)
	}
}

func TestAWriteThroughALinkNamesItsTarget(t *testing.T) {
	root, err := filepath.EvalSymlinks(t.TempDir())
	check(t, err)
	check(t, os.MkdirAll(root+"/real/shop", 0o700))
	check(t, os.MkdirAll(root+"/secrets/keys", 0o700))
	check(t, os.WriteFile(root+"/secrets/present", nil, 0o600))
	for link, target := range map[string]string{
		"/alias": "real", "/real/shop/file": "../../secrets/present", "/real/shop/dangling": root + "/secrets/absent",
		"/real/shop/dir": "../../secrets/keys", "/real/shop/loop": "loop/a",
	} {
		check(t, os.Symlink(target, root+link))
	}
	project := root + "/alias/shop"
	for name, want := range map[string]string{
		"file": "/secrets/present", "dangling": "/secrets/absent", "dir/new/a": "/secrets/keys/new/a", "dir/../b": "/secrets/b",
		"plain": "", "new/plain": "", "loop": "/real/shop/loop",
	} {
		path := string(Encode(project + "/" + name))
		common := `{"cwd":` + string(Encode(project)) + `,"hook_event_name":`
		patch := string(Encode("*** Update File: " + name + "\n+x"))
		for _, p := range []*Prompt{
			readClaude(noNotes, parse(t, common+`"PermissionRequest","tool_name":"Write","tool_input":{"content":"","file_path":`+path+`}}`)).Prompt,
			readCodex(noNotes, parse(t, common+`"PermissionRequest","tool_name":"apply_patch","tool_input":{"command":`+patch+`}}`)).Prompt,
			readOpenCode(noNotes, parse(t, common+`"permission.asked","permission":"edit","metadata":{"diff":"","filepath":`+path+`}}`)).Prompt,
		} {
			got := shown(p.Card)
			if strings.Contains(got, "link to="+root+want) != (want != "") {
				t.Errorf("a write to %s is shown as %q, want the link target %q", name, got, want)
			}
		}
	}
}

func TestAlwaysInAWorktreeNamesTheMainCheckout(t *testing.T) {
	worktree := t.TempDir()
	check(t, os.WriteFile(worktree+"/.git", []byte("gitdir: /src/shop/.git/worktrees/fix\n"), 0o600))
	if got := describeDestination(newOrigin("", "", worktree+"/cart"), "localSettings"); !strings.Contains(got, "/src/shop/.claude/settings.local.json") {
		t.Errorf("the rule is %s, want it stored in the main checkout", got)
	}
}

func TestASessionKeepsItsSource(t *testing.T) {
	rollout := t.TempDir() + "/rollout.jsonl"
	check(t, os.WriteFile(rollout, []byte(`{"type":"session_meta","payload":{"cwd":"/work/shop"}}`+"\n"), 0o600))
	for _, members := range []string{
		`"hook_event_name":"Stop","cwd":"/work/shop"`,
		`"hook_event_name":"PermissionRequest","cwd":"/elsewhere","agent_id":"sub","tool_name":"Bash","tool_input":{}`,
	} {
		p := readCodex(noNotes, parse(t, `{"session_id":"0000-c0de","transcript_path":`+string(Encode(rollout))+`,`+members+`}`)).Prompt
		if p.Notice.Source != "Codex · shop · c0de" || (p.Card != nil && p.Card.Source != p.Notice.Source) {
			t.Errorf("with %s the source is %q, want the session's first source on both notice and card", members, p.Notice.Source)
		}
	}
}

func TestTheTitleOfAReplyIsPlainText(t *testing.T) {
	for message, want := range map[string]string{
		"All done.\nMore.":      "Finished: All done.|=More.",
		"## Summary\nMore.":     "Finished: Summary|=## Summary\nMore.",
		"- **Done** with `a_b`": "Finished: Done with a_b|=- **Done** with `a_b`",
		"```\ncode\n```":        "Finished|=```\ncode\n```",
	} {
		if got := shown(origin{}.replyCard("Finished", message)); got != want {
			t.Errorf("%q is shown as %q, want %q", message, got, want)
		}
	}
}

func TestWhichRunsOfCodexAreHeadless(t *testing.T) {
	for args, want := range map[string]bool{"": false, "-p review": false, "resume": false, "exec fix": true, "-m x e fix": true, "review": true} {
		codex := presence.Processes{{Args: append([]string{"/my tools/codex"}, strings.Fields(args)...)}}
		if got := locateCodex(noNotes.Env, Input{}, codex, codex).Headless; got != want {
			t.Errorf("codex %s is headless: %v, want %v", args, got, want)
		}
	}
}
