//go:build agents && linux

package codingagents

import (
	"strings"
	"testing"

	"blindpost/internal/app/inbox"
)

const codexDialog = "Would you like to"

// escalated runs shell lines outside the sandbox, all at once.
func escalated(lines ...string) []call {
	var each []string
	for _, line := range lines {
		each = append(each, "tools.exec_command("+encode(object{"cmd": line, "sandbox_permissions": "require_escalated", "justification": "A step"})+")")
	}
	return codexScript("text(await Promise.allSettled([" + strings.Join(each, ",") + "]).then(all => all.map(r => r.value ?? String(r.reason))))")
}

// patch adds files, each with a patch of its own, all at once.
func patch(files ...string) []call {
	var each []string
	for _, file := range files {
		each = append(each, "tools.apply_patch("+encode("*** Begin Patch\n*** Add File: "+file+"\n+one\n*** End Patch")+")")
	}
	return codexScript("text(await Promise.allSettled([" + strings.Join(each, ",") + "]))")
}

// codexScript returns a call that runs JavaScript in Codex. The long yield time keeps Codex from
// returning to the model after 30 s, while a prompt is still open.
func codexScript(code string) []call {
	return []call{{"functions.exec", "// @exec: {\"yield_time_ms\": 600000}\n" + code}}
}

// The real Codex's prompts stay in the terminal while the user is at the keyboard. After `blindpost
// away` they also become cards (requests in the phone's app), and either side can answer them.
func TestCodex(t *testing.T) {
	isolate(t, func(c *computer) {
		c.setUpCodex(longIdle, "--replies", "--headless=on")
		term := c.codex()
		p := c.phone

		c.step("at the desk the prompt comes at once, and the phone hears nothing")
		p.silentDuring(func() {
			k := term.start(c.model.task(escalated("touch desk")))
			term.dismiss(codexDialog, "y")
			c.ran("desk")
			term.shows(k.done())
			term.pressUntil("BSpace", "the end of the hooks", func() bool { return len(c.hooks()) == 0 })
		})

		c.step("away: two calls at once, allow always, a patch, and a reply")
		c.blindpost("away")
		k := term.start(c.model.task(escalated(`touch yes && echo 'a b' "$HOME"`, "touch no"), escalated("touch always"), escalated("touch always again"), patch("notes.txt")))
		approved, rejected := p.card("touch yes", "Codex · shop · "), p.card("touch no")
		term.shows(codexDialog)
		c.notRun("yes")
		p.answer(rejected, no("not that one"), inbox.Taken)
		p.answer(approved, yes, inbox.Taken)
		p.answer(p.card("touch always", "commands that start with"), always, inbox.Taken)
		c.ran("again")
		if rules := c.run("sh", "-c", "cat ~/.codex/rules/*"); !strings.Contains(rules, `"always"`) {
			c.fail("the stored rules are %s", rules)
		}
		p.answer(p.card("apply_patch: notes.txt", `"diff"`), yes, inbox.Taken)
		c.ran("notes.txt")
		c.ran("yes")
		c.notRun("no")
		c.told("on their phone: not that one")
		next := c.model.task(escalated("touch shared"), patch("held"))
		p.answer(p.card(k.done()), answers([]string{"do " + next.name}), inbox.Taken)

		c.step("an answer at the terminal withdraws the card")
		r := p.card("touch shared")
		term.dismiss(codexDialog+" run", "y")
		p.withdrawn(r)
		c.ran("shared")

		c.step("the terminal shows the prompt for a patch too")
		r = p.card("apply_patch: held")
		term.dismiss(codexDialog+" make", "y")
		p.withdrawn(r)
		p.answer(r, no(""), inbox.Late)
		c.ran("held")
		p.card(next.done())

		c.step("a subagent, and a question")
		sub := c.model.task(escalated("touch sub"))
		sub.parent = c.model.task(
			[]call{{"collaboration.spawn_agent", object{"task_name": "helper", "message": sub.name, "fork_turns": "none"}}},
			[]call{{"functions.request_user_input_async", object{"questions": []object{{"title": "Which colour?", "options": []string{"teal", "plum"}}}}}})
		term.start(sub.parent)
		p.answer(p.card("touch sub", "A subagent is asking"), yes, inbox.Taken)
		c.ran("sub")
		p.notice("Which colour?")

		c.step("the end of the agent")
		p.card(sub.parent.done())
		term.kill()
		c.quiet()

		c.step("a headless run reports its end")
		c.blindpost("back")
		k = c.model.task()
		c.background("codex", "exec", k.name)()
		p.notice(k.done())
	})
}

// Without `blindpost away`, the phone is told of a prompt that stays unanswered for the idle time.
func TestCodexLeftAlone(t *testing.T) {
	isolate(t, func(c *computer) {
		c.setUpCodex(impatient...)
		term := c.codex()
		p := c.phone

		c.step("a prompt that stays untouched at the desk rings")
		stop := c.keepTyping()
		k := term.start(c.model.task(escalated("touch shared")))
		p.answer(p.card("touch shared"), yes, inbox.Taken)
		c.ran("shared")
		term.shows(k.done())

		c.step("without the app server, input elsewhere brings up the prompt, and it sends a notice")
		c.run("sh", "-c", "rm ~/.codex/app-server-control/*.sock")
		k = term.start(c.model.task(escalated("touch untouched")))
		p.notice("touch untouched")
		term.dismiss(codexDialog, "y")
		stop()
		p.notice(k.done())

		c.step("without a key for the idle time the phone decides")
		term.startAndLeave(c.model.task(escalated("touch gone")))
		p.answer(p.card("touch gone"), yes, inbox.Taken)
		c.ran("gone")
	})
}
