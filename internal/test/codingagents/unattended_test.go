//go:build agents && linux

package codingagents

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"blindpost/internal/app/inbox"
)

func headlessClaude(k *task) []string {
	return []string{"claude", "--permission-mode", "default", "-p", k.name}
}

// projectHooks adds the hooks of another tool to the project's settings for Claude Code.
func (c *computer) projectHooks(commands map[string]string) {
	hooks := object{}
	for event, command := range commands {
		hooks[event] = []object{{"hooks": []object{{"type": "command", "command": command}}}}
	}
	c.write(c.project+"/.claude/settings.json", encode(object{"hooks": hooks}))
}

// untilFile is a shell line that waits for a file in the project.
func (c *computer) untilFile(name string) string {
	return fmt.Sprintf("until [ -e %s/%s ]; do sleep 0.2; done", c.project, name)
}

func (c *computer) touch(name string) { c.write(c.project+"/"+name, "") }

// After a plain install, a coding agent that a script runs does not ask the phone. The variable
// BLINDPOST_HOOK turns the hook on or off for one run.
func TestScripts(t *testing.T) {
	isolate(t, func(c *computer) {
		c.setUpClaude()
		c.setUpCodex()
		p := c.phone
		c.blindpost("away")

		c.step("status names hooks that Codex has not trusted")
		const untrusted = "Codex has not trusted"
		if out, _ := c.command(*blindpost, "status").CombinedOutput(); !strings.Contains(string(out), untrusted) {
			c.fail("status says %s", out)
		}
		term := c.codex()
		if out, _ := c.command(*blindpost, "status").CombinedOutput(); strings.Contains(string(out), untrusted) {
			c.fail("after the trust, status says %s", out)
		}

		c.step("headless runs end at a prompt as they do without the hook, also one that another hook starts")
		p.silentDuring(func() {
			inner := c.claudeTask(bash("touch inner"))
			c.projectHooks(map[string]string{"Stop": "cd /; " + strings.Join(headlessClaude(inner), " ") + " </dev/null >" + c.project + "/inner.txt"})
			c.background(headlessClaude(c.claudeTask(bash("touch claude")))...)()
			if !strings.Contains(c.read("inner.txt"), inner.done()) {
				c.fail("the inner run has printed %q", c.read("inner.txt"))
			}
			c.projectHooks(nil)
			c.background("codex", "exec", c.model.task(escalated("touch codex")).name)()
			c.quiet()
		})
		c.notRun("claude")
		c.notRun("codex")

		c.step("BLINDPOST_HOOK=on asks the phone")
		wait := c.background(append([]string{"BLINDPOST_HOOK=on"}, headlessClaude(c.claudeTask(bash("touch claude")))...)...)
		p.answer(p.card("touch claude"), yes, inbox.Taken)
		wait()
		wait = c.background("BLINDPOST_HOOK=on", "codex", "exec", c.model.task(escalated("touch codex")).name)
		p.answer(p.card("touch codex"), yes, inbox.Taken)
		wait()
		c.ran("claude")
		c.ran("codex")

		c.step("BLINDPOST_HOOK=off reaches the hook past Codex's shared process")
		term.kill()
		term = c.codex("BLINDPOST_HOOK=off")
		p.silentDuring(func() {
			k := term.start(c.model.task(escalated("touch off")))
			term.dismiss(codexDialog, "y")
			term.shows(k.done())
			c.quiet()
		})

		c.step("without the program the entries do nothing, and print nothing")
		settings := c.home + "/.claude/settings.json"
		c.write(settings, strings.ReplaceAll(string(must(os.ReadFile(settings))), *blindpost, "/gone/blindpost"))
		term = c.claude()
		term.shows(term.start(c.model.task()).done())
		term.shows(term.start(c.model.task()).done())
		if screen := term.screen(); strings.Contains(screen, "hook error") || strings.Contains(screen, "/gone") {
			c.fail("the terminal shows an error")
		}
	})
}

// When the relay is unreachable, a headless run ends with an explanation, and the unapproved command
// does not run.
func TestScriptWithoutRelay(t *testing.T) {
	isolate(t, func(c *computer) {
		c.setUpClaude("--headless=on")
		c.setUpCodex("--headless=on")
		c.setUpOpenCode("--headless=on")
		c.codex().kill() // it trusts the hooks
		claude := func(flags ...string) (wait func() string) {
			return c.background(append(headlessClaude(c.claudeTask(bash("touch never"))), flags...)...)
		}
		c.step("one run loses the relay while its card is open, and the others start without the relay")
		first := claude()
		c.phone.card("touch never")
		c.relay.Stop(c.T)
		const why = "blindpost hook: the run continues without the phone: the relay cannot be reached"
		for _, run := range []struct {
			wait func() string
			want string
		}{
			{first, why},
			{claude("--verbose", "--output-format=stream-json"), `"content":"Stop says: ` + why},
			{c.background("codex", "exec", c.model.task(escalated("touch never")).name), why},
			{c.background("opencode", "run", c.model.task().name), "blindpost hook: the run continues without the phone"},
		} {
			if out := run.wait(); !strings.Contains(out, run.want) {
				c.Errorf("%q is not in the output:\n%s", run.want, out)
			}
		}
		c.notRun("never")
	})
}

// An invalid value of BLINDPOST_HOOK is reported to the user, and does not stop the coding agent.
func TestUnknownSwitch(t *testing.T) {
	isolate(t, func(c *computer) {
		c.setUpClaude()
		c.setUpCodex()
		c.env = append(c.env, "BLINDPOST_HOOK=maybe")
		const remark = "BLINDPOST_HOOK must be on or off"
		for _, open := range []func() *terminal{func() *terminal { return c.codex() }, c.claude} {
			term := open()
			term.shows(term.start(c.model.task()).done())
			term.shows(remark)
		}
		if out := c.background(headlessClaude(c.claudeTask())...)(); !strings.Contains(out, remark) {
			c.fail("the run has printed %s", out)
		}
	})
}

// Prompts that Codex's automatic reviewer approves are not sent to the phone.
func TestCodexReviewer(t *testing.T) {
	isolate(t, func(c *computer) {
		c.setUpCodex("--headless=on")
		c.addLab("codex")
		config := c.home + "/.codex/config.toml"
		c.write(config, "approvals_reviewer = \"auto_review\"\n"+string(must(os.ReadFile(config))))
		term := c.codex()
		p := c.phone
		c.blindpost("away")

		c.step("the phone hears only of the end of the turn")
		p.ringsDuring(1, func() {
			k := term.start(c.model.task(patch("patched"), c.codexLab("called"), escalated("touch ran")))
			p.notice(k.done())
			c.quiet()
		})
		for _, name := range []string{"patched", "called", "ran"} {
			c.ran(name)
		}

		c.step("the same in a headless run")
		p.ringsDuring(1, func() { c.background("codex", "exec", c.model.task(patch("headless")).name)() })
		c.ran("headless")
	})
}

// codexLab calls the MCP server of addLab.
func (c *computer) codexLab(file string) []call {
	return codexScript("text(await tools.mcp__lab__touch(" + encode(object{"file": c.project + "/" + file}) + "))")
}

// host is a program that drives Claude Code as its SDKs do, and shows the prompts itself.
type host struct {
	*computer
	in       io.WriteCloser
	requests chan string
}

func (c *computer) startHost() host {
	cmd := c.command("claude", "--permission-mode", "default", "--verbose",
		"--input-format", "stream-json", "--output-format", "stream-json", "--permission-prompt-tool", "stdio")
	h := host{computer: c, in: must(cmd.StdinPipe()), requests: make(chan string, 8)}
	out := bufio.NewScanner(must(cmd.StdoutPipe()))
	out.Buffer(nil, 1<<20)
	must(0, cmd.Start())
	go func() {
		for out.Scan() {
			if id, isRequest := strings.CutPrefix(out.Text(), `{"type":"control_request","request_id":"`); isRequest {
				h.requests <- id[:strings.IndexByte(id, '"')]
			}
		}
	}()
	return h
}

func (h host) start(k *task) {
	fmt.Fprintln(h.in, encode(object{"type": "user", "message": object{"role": "user", "content": k.name}}))
}

func (h host) allow() {
	h.await("the host's prompt", func() bool { return len(h.requests) > 0 })
	response := object{"subtype": "success", "request_id": <-h.requests, "response": object{"behavior": "allow"}}
	fmt.Fprintln(h.in, encode(object{"type": "control_response", "response": response}))
}

// When another program or terminal answers a prompt, the request on the phone (its card) is withdrawn.
func TestClaudeOthersAnswer(t *testing.T) {
	isolate(t, func(c *computer) {
		c.setUpClaude()
		p := c.phone
		c.blindpost("away")
		// long makes a file, and goes on running until the test lets it end.
		long := func(name string) call { return bash("touch " + name + "; " + c.untilFile(name+".end")) }
		// allowedElsewhere checks that the card is withdrawn while the call still runs, and that the
		// phone's rejection is then reported as too late.
		allowedElsewhere := func(name string, allow func()) {
			c.Helper()
			r := p.card("touch " + name)
			allow()
			c.ran(name)
			p.withdrawn(r)
			p.answer(r, no(""), inbox.Late)
			c.touch(name + ".end")
		}

		c.step("the host of an SDK")
		h := c.startHost()
		k := c.claudeTask(long("sdk"), bash("touch phone"))
		h.start(k)
		allowedElsewhere("sdk", h.allow)
		p.answer(p.card("touch phone"), yes, inbox.Passed)
		c.ran("phone")
		p.notice(k.done())
		must(0, h.in.Close())

		c.step("a background session to which somebody attaches")
		k = c.claudeTask(long("attached"))
		_, id, _ := strings.Cut(c.run("claude", "--permission-mode", "default", "--bg", k.name), "claude attach ")
		allowedElsewhere("attached", func() { c.open("claude", "attach", strings.Fields(id)[0]).dismiss(claudeDialog, "Enter") })
		p.notice(k.done())

		c.step("another hook, for the main agent and for a subagent")
		const allow = `{"hookSpecificOutput":{"hookEventName":"PermissionRequest","decision":{"behavior":"allow"}}}`
		c.projectHooks(map[string]string{"PermissionRequest": c.untilFile("go") + "; rm go; echo '" + allow + "'"})
		term := c.claude()
		k = term.start(c.claudeTask(long("main")))
		allowedElsewhere("main", func() { c.touch("go") })
		p.notice(k.done())
		k = term.start(c.delegated(long("sub")))
		allowedElsewhere("sub", func() { c.touch("go") })
		p.notice(k.done())

		c.step("beside another hook, an answer is only passed on")
		term.start(c.delegated(bash("touch beside")))
		p.answer(p.card("touch beside"), yes, inbox.Passed)
		c.ran("beside")
	})
}
