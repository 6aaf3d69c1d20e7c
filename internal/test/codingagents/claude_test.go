//go:build agents && linux

package codingagents

import (
	"strings"
	"testing"

	"blindpost/internal/app/inbox"
)

const claudeDialog = "Do you want to"

func bash(line string) call { return call{"Bash", object{"command": line, "description": "A step"}} }

func (c *computer) claudeTask(calls ...call) *task {
	var rounds [][]call
	for _, each := range calls {
		rounds = append(rounds, []call{each})
	}
	return c.model.task(rounds...)
}

// delegated returns a task whose subagent makes the call.
func (c *computer) delegated(work call) *task {
	sub := c.claudeTask(work)
	sub.parent = c.claudeTask(call{"Agent", object{"description": "Help", "prompt": sub.name, "subagent_type": "general-purpose"}})
	return sub.parent
}

// While the user is away, the real Claude Code's prompts become cards (requests in the phone's app),
// and the phone's answer decides whether each tool call runs. Most calls create a file, which ran and
// notRun check.
func TestClaudeAway(t *testing.T) {
	isolate(t, func(c *computer) {
		c.setUpClaude(longIdle)
		term := c.claude()
		p := c.phone
		c.blindpost("away")

		c.step("approve, reject, allow always, and the end of the turn")
		k := term.start(c.claudeTask(bash("touch yes"), bash("touch no"), bash("npm --version"), bash("npm --version")))
		r := p.card("Bash: touch yes", "Claude Code · shop · ")
		if len(r.Card.Options) > 0 {
			c.fail("a mode or a directory is offered: %+v", r.Card.Options)
		}
		c.notRun("yes")
		p.answer(r, yes, inbox.Taken)
		p.answer(p.card("touch no"), no("not that one"), inbox.Taken)
		p.answer(p.card("Bash(npm --version)", "settings.local.json"), always, inbox.Taken)
		p.notice(k.done())
		c.ran("yes")
		c.notRun("no")
		c.told("on their phone: not that one")
		if rules := c.read(".claude/settings.local.json"); !strings.Contains(rules, "Bash(npm --version)") {
			c.fail("the stored rules are %s", rules)
		}

		c.step("a write, an edit, questions, and a write that is too large")
		file := c.project + "/limits.txt"
		options := func(a, b string) []object {
			return []object{{"label": a, "description": "About " + a}, {"label": b, "description": "About " + b}}
		}
		term.start(c.claudeTask(
			call{"Write", object{"file_path": file, "content": "retries = 3\n"}},
			call{"Edit", object{"file_path": file, "old_string": "retries = 3", "new_string": "retries = 30"}},
			call{"AskUserQuestion", object{"questions": []object{
				{"question": "Which colours?", "header": "Colours", "multiSelect": true, "options": options("teal", "plum")},
				{"question": "Which size?", "header": "Size", "multiSelect": false, "options": options("small", "large")},
			}}},
			call{"Write", object{"file_path": c.project + "/large.txt", "content": strings.Repeat(strings.Repeat("x", 999)+"\n", 270)}}))
		p.answer(p.card("Write: limits.txt", "new file"), yes, inbox.Taken)
		p.answer(p.card("Edit: limits.txt", `"parts":["retries = ","30"]`), yes, inbox.Taken)
		p.answer(p.card("Which colours?", "About plum"), answers([]string{"teal", "plum"}, []string{"enormous"}), inbox.Taken)
		c.told("teal, plum")
		c.told("enormous")
		p.notice("Write: large.txt")
		c.notRun("large.txt")
		if c.read("limits.txt") != "retries = 30\n" {
			c.fail("the file is %q", c.read("limits.txt"))
		}
		term.dismiss(claudeDialog, "Escape")
		c.quiet()

		c.step("a yes at the terminal withdraws the card while the command still runs")
		k = term.start(c.claudeTask(bash("touch long; until [ -e end ]; do sleep 0.2; done")))
		r = p.card("touch long")
		term.dismiss(claudeDialog, "Enter")
		c.ran("long")
		p.withdrawn(r)
		p.answer(r, no("too late"), inbox.Late)
		c.write(c.project+"/end", "")
		p.notice(k.done())

		c.step("a subagent")
		term.start(c.delegated(bash("touch sub")))
		p.answer(p.card("touch sub", "A subagent is asking"), yes, inbox.Taken)
		c.ran("sub")

		c.step("an error of the API")
		failing := c.model.task()
		failing.refusal = "The scripted account is empty"
		term.start(failing)
		p.notice(failing.refusal)

		c.step("two sessions, an outage of the relay, and the end of an agent")
		second := c.claude()
		term.start(c.claudeTask(bash("touch first")))
		r = p.card("touch first")
		second.start(c.claudeTask(bash("touch second")))
		other := p.card("touch second")
		if r.Card.Source == other.Card.Source {
			c.fail("both sessions are called %q", r.Card.Source)
		}
		c.relay.Restart(c.T)
		p.answer(r, yes, inbox.Taken)
		c.ran("first")
		second.kill()
		c.quiet()
		c.notRun("second")
		p.Settle()
		if n := p.countNotices(k.done()); n != 1 {
			c.fail("the end of a turn was reported %d times", n)
		}
	})
}

// While the user is at the keyboard, prompts stay in the terminal and the phone gets nothing.
func TestClaudeAtTheDesk(t *testing.T) {
	isolate(t, func(c *computer) {
		c.setUpClaude(longIdle, "--replies")
		term := c.claude()
		p := c.phone

		c.step("the phone hears nothing, and a key brings up a subagent's prompt")
		p.silentDuring(func() {
			k := term.start(c.claudeTask(bash("touch desk")))
			term.dismiss(claudeDialog, "Enter")
			term.shows(k.done())
			k = term.start(c.delegated(bash("touch sub")))
			term.pressUntil("BSpace", "the dialog", func() bool { return strings.Contains(term.screen(), claudeDialog) })
			term.dismiss(claudeDialog, "Enter")
			c.ran("sub")
			term.shows(k.done())
			term.pressUntil("BSpace", "the end of the hooks", func() bool { return len(c.hooks()) == 0 })
		})

		c.step("away, a key releases a subagent's prompt")
		c.blindpost("away", "1h")
		term.start(c.delegated(bash("touch held")))
		r := p.card("touch held")
		term.pressUntil("BSpace", "the dialog", func() bool { return strings.Contains(term.screen(), claudeDialog) })
		p.withdrawn(r)
		c.notRun("held")
		term.dismiss(claudeDialog, "Enter")
		c.ran("held")

		c.step("a reply starts the next turn")
		k := term.start(c.model.task())
		next := c.claudeTask(bash("touch replied"))
		p.answer(p.card(k.done()), answers([]string{"do " + next.name}), inbox.Passed)
		p.answer(p.card("touch replied"), yes, inbox.Taken)
		c.ran("replied")
		r = p.card(next.done())

		c.step("after back it is silent again, and a new turn withdraws the card for a reply")
		c.blindpost("back")
		p.silentDuring(func() {
			term.shows(term.start(c.model.task()).done())
			p.withdrawn(r)
		})
	})
}

// Without `blindpost away`, the phone is still asked in a headless run, and about prompts that stay
// unanswered.
func TestClaudeLeftAlone(t *testing.T) {
	isolate(t, func(c *computer) {
		c.setUpClaude(append([]string{"--headless=on"}, impatient...)...)
		p := c.phone

		c.step("a headless run rings at once, and calls both tools of the MCP server")
		k := c.model.task([]call{bash("touch headless")},
			[]call{{"mcp__phone__notify", object{"message": "Half way"}}, {"mcp__phone__ask", object{"question": "Which port?", "choices": []string{"80", "443"}}}})
		c.run("claude", "mcp", "add", "phone", "--", *blindpost, "mcp")
		wait := c.background("ENABLE_TOOL_SEARCH=false", "claude", "--permission-mode", "default", "--allowedTools", "mcp__phone", "-p", k.name)
		p.answer(p.card("touch headless"), yes, inbox.Taken)
		p.notice("Half way")
		r := yes
		r.Text = "port 8443"
		p.answer(p.card("Which port?"), r, inbox.Taken)
		wait()
		c.ran("headless")
		c.told("port 8443")
		p.notice(k.done())

		c.step("prompts that stay untouched ring, two at once")
		term := c.claude()
		stop := c.keepTyping()
		c.write(c.root+"/a", "first secret")
		c.write(c.root+"/b", "second secret")
		k = term.start(c.model.task([]call{{"Read", object{"file_path": c.root + "/a"}}, {"Read", object{"file_path": c.root + "/b"}}}))
		a, b := p.card(c.root+"/a"), p.card(c.root+"/b")
		p.answer(b, no(""), inbox.Taken)
		p.answer(a, yes, inbox.Taken)
		c.told("first secret")
		stop()
		p.notice(k.done())
		if c.model.heard("second secret") {
			c.fail("a rejected read has run")
		}

		c.step("a plan is sent back, and then approved")
		term.pressUntil("BTab", "plan mode", func() bool { return strings.Contains(term.screen(), "plan mode on") })
		term.shows(term.start(c.model.task()).done())
		plan := call{"ExitPlanMode", object{}}
		write := func(text string) call { return call{"Write", object{"file_path": c.model.planFile(), "content": text}} }
		// Claude Code offers a rejected plan again only if it has changed.
		term.start(c.claudeTask(write("# Cache\n- Add one\n"), plan, write("# Shorter\n"), plan))
		p.answer(p.card(`"markdown"`, "# Cache"), no("shorter, please"), inbox.Taken)
		c.told("shorter, please")
		p.answer(p.card(`"markdown"`, "# Shorter"), yes, inbox.Taken)
		c.told("approved your plan")
	})
}
