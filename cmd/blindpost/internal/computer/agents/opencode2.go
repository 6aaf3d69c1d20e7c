package agents

import (
	"bytes"
	"cmp"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/computer/presence"
	"blindpost/internal/app/card"
)

// OpenCode 2 runs the plugin in a server, and terminals and scripts are its clients. The server is one service for all
// projects, unless a client has --standalone. The plugin translates most events into those of OpenCode 1, and this file
// has what still differs.

const (
	// openCodeInstruction is the event of an instruction that OpenCode 2 is about to accept.
	openCodeInstruction = "session.prompt"
	// versionWait bounds `opencode --version`.
	versionWait = 10 * time.Second
)

const openCode2Limits = "In OpenCode 2:\n" +
	"* A rule from \"Allow always\" is stored for the project, and outlasts a restart.\n" +
	"* Only the terminal can answer the form of an MCP server, or a question with --standalone or `opencode serve`.\n" +
	"* `opencode run` does not say why its notification has failed.\n" +
	"* The hook gets the variables of the background service. On Linux and macOS, " + cli.HookVariable + " still works for one run."

func isOpenCode2(in Input) bool { return string(in.Get("version")) == "2" }

// openCodeRefusal recognises a plugin without a default export, which releases up to v0.15.0 have written.
func openCodeRefusal(e cli.Env, file []byte) string {
	if bytes.Contains(file, []byte("\nexport default ")) || !hasOpenCode2(e) {
		return ""
	}
	return "OpenCode 2 refuses this plugin of an earlier release"
}

// whyOpenCode2SkipsPlugin explains OPENCODE_CONFIG_DIR, or returns "". OpenCode 1 reads that directory beside the usual
// one, and OpenCode 2 instead of it.
func whyOpenCode2SkipsPlugin(e cli.Env) string {
	dir := e.Variable("OPENCODE_CONFIG_DIR")
	if dir == "" {
		return ""
	}
	link := filepath.Join(dir, openCodeFile)
	if _, err := os.Stat(link); err == nil || !hasOpenCode2(e) {
		return ""
	}
	return "OpenCode 2 reads OPENCODE_CONFIG_DIR instead, so it loads the plugin only if " + link + " is a link to that file."
}

// afterVersion1 matches what `opencode --version` prints from version 2 on. Version 1 prints a bare number.
var afterVersion1 = regexp.MustCompile(`^(opencode )?v?([2-9]|[1-9][0-9]+)\.`)

// hasOpenCode2 reports whether OpenCode 2 has started its service for this user, or is in PATH.
func hasOpenCode2(e cli.Env) bool {
	if _, err := os.Stat(filepath.Join(openCodeDir(e), "service.json")); err == nil {
		return true
	}
	for _, dir := range filepath.SplitList(e.Variable("PATH")) {
		program, err := exec.LookPath(filepath.Join(dir, "opencode"))
		if err == nil && filepath.IsAbs(program) {
			return afterVersion1.Match(versionOf(e, program))
		}
	}
	return false
}

func versionOf(e cli.Env, program string) []byte {
	ctx, cancel := context.WithTimeout(context.Background(), versionWait)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, "--version")
	cmd.Env = e.Environ
	cmd.WaitDelay = time.Second
	out, _ := cmd.Output() // a program that fails has no version
	return out
}

// openCode2Scope says where OpenCode 2 applies a stored rule. It identifies a Git project by its remote or its first
// commit, and gives all repositories with neither the same id.
func openCode2Scope(project string) string {
	if project == "global" {
		return "stored until you remove it, for every repository that has no commit and no remote"
	}
	return "stored until you remove it, for this project and its other checkouts"
}

// locateOpenCode2 finds the clients of the server, which is the hook's parent. OpenCode does not say which client a
// session has, so those of a server with several are guessed by their directory.
func locateOpenCode2(in Input, all, ancestry presence.Processes) Terminal {
	server := ancestry[0]
	if isStandalone := hasArgument(server, "--stdio"); isStandalone && len(ancestry) > 1 {
		return Terminal{Processes: ancestry[1:2], Headless: isOpenCodeRun(ancestry[1])}
	}
	runs, terminals := openCodeClients(all, in.Text("cwd"))
	switch in.Event() {
	case openCodeInstruction:
		if in.isTrue("mayBeRun") && len(runs) > 0 {
			return Terminal{Processes: runs, Headless: true, Shared: true}
		}
		// A terminal of another project must not silence an editor's session with its BLINDPOST_HOOK.
		isElsewhere := func(p presence.Process) bool { return !mayWorkIn(p, in.Text("cwd")) }
		return Terminal{Processes: slices.DeleteFunc(terminals, isElsewhere), Shared: true}
	case "session.idle", "session.error":
		if in.isTrue("headless") || len(terminals) == 0 {
			return Terminal{Processes: ancestry[:1], Headless: in.isTrue("headless")}
		}
		return Terminal{Processes: terminals} // whoever quits the terminal has seen the result
	}
	// A call still waits in the server when its terminal is closed, as by a broken SSH connection.
	return Terminal{Processes: append(terminals, server)}
}

func isOpenCodeRun(p presence.Process) bool { return hasArgument(p, "run") }

// openCodeClients returns the runs and the terminals that may have a session in dir.
func openCodeClients(all presence.Processes, dir string) (runs, terminals presence.Processes) {
	var elsewhere presence.Processes
	for _, p := range all {
		isOpenCode := p.Program() == "opencode" || p.Program() == "opencode2"
		if !isOpenCode || hasArgument(p, "--standalone") {
			continue
		}
		switch here := mayWorkIn(p, dir); {
		case isOpenCodeRun(p):
			if here || hasArgument(p, "--session", "-s") { // --continue takes only a session of its own directory
				runs = append(runs, p)
			}
		case p.Terminal == "", hasArgument(p, "serve"):
		case here:
			terminals = append(terminals, p)
		default:
			elsewhere = append(elsewhere, p)
		}
	}
	if len(terminals) == 0 {
		return runs, elsewhere // a terminal can open the sessions of any project
	}
	return runs, terminals
}

// mayWorkIn reports whether a process works in dir, or the system does not tell. OpenCode prefers PWD to its working
// directory, and a script that changes only the latter leaves the two different.
func mayWorkIn(p presence.Process, dir string) bool {
	pwd, _ := p.Variable("PWD")
	if cmp.Or(p.Dir, pwd) == "" {
		return true
	}
	isDir := func(path string) bool { return path != "" && FollowLinks(path) == FollowLinks(dir) }
	return isDir(p.Dir) || isDir(pwd)
}

// openCodeForm announces a form that only the terminal can answer.
func openCodeForm(o origin, in Input) *Prompt {
	if in.hasAny("questions") {
		return o.notice(in.Text("id"), questionsText(in.Object))
	}
	return o.notice(in.Text("id"), "It shows a form: "+in.Text("title"))
}

// openCodeFiles returns the changes of an edit in OpenCode 2, and nil for any other input.
func openCodeFiles(input Object) []Object {
	files, _ := input.objects("files")
	if slices.ContainsFunc(files, func(file Object) bool { return file.Text("file") == "" || file.Text("patch") == "" }) {
		return nil
	}
	return files
}

// showOpenCodeFiles shows the changes of an edit in OpenCode 2 as one diff, and reports whether the call has any.
func showOpenCodeFiles(c *toolCall) bool {
	files := openCodeFiles(c.rest)
	if files == nil {
		return false
	}
	var names, patches, labels []string
	hasMore := false
	for _, file := range files {
		name := c.origin.relative(file.Text("file"))
		names = append(names, name)
		patches = append(patches, strings.TrimSuffix(file.Text("patch"), "\n")+"\n")
		hasMore = hasMore || len(file.Without("file", "patch", "status", "additions", "deletions")) > 0
		if file.Text("status") == "deleted" { // which removes a link, and not its target
			labels = append(labels, "deletes "+name)
		} else {
			c.files = append(c.files, file.Text("file"))
		}
	}
	c.subject = strings.Join(names, ", ")
	shown := []string{"filepath", "diff"} // a patch repeats its files in these
	if !hasMore {
		shown = append(shown, "files")
	}
	c.show(func() card.Block {
		block := card.Detail(strings.Join(patches, ""))
		block.Label = strings.Join(labels, ", ")
		return block
	}, shown...)
	return true
}
