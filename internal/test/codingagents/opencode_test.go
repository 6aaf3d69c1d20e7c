//go:build agents && linux

package codingagents

import (
	"testing"

	"blindpost/internal/app/inbox"
)

const openCodeDialog = "Permission required"

func shell(line string) call { return call{"bash", object{"command": line}} }

// The real OpenCode's prompts stay in the terminal while the user is at the keyboard. After `blindpost
// away` they also become cards (requests in the phone's app), and the answer decides whether a tool
// call runs. Each call creates a file, which ran and notRun check.
func TestOpenCode(t *testing.T) {
	isolate(t, func(c *computer) {
		c.setUpOpenCode(longIdle, "--replies", "--headless=on")
		term := c.openCode()
		p := c.phone

		c.step("at the desk the phone hears nothing")
		p.silentDuring(func() {
			k := term.start(c.model.task([]call{shell("touch desk")}))
			term.dismiss(openCodeDialog, "Enter")
			c.ran("desk")
			term.shows(k.done())
			term.pressUntil("BSpace", "the end of the hooks", func() bool { return len(c.hooks()) == 0 })
		})

		c.step("away: two calls at once, reject, allow always, a write, a question, and a reply")
		c.blindpost("away")
		options := []object{{"label": "teal", "description": "Green"}, {"label": "plum", "description": "Red"}}
		k := term.start(c.model.task(
			[]call{shell("touch one"), shell("touch two")}, []call{shell("touch no")}, []call{shell("mkdir a")}, []call{shell("mkdir b")},
			[]call{{"write", object{"filePath": c.project + "/notes.txt", "content": "one\n"}}},
			[]call{{"question", object{"questions": []object{{"question": "Which colour?", "header": "Colour", "options": options}}}}}))
		one, two := p.card("touch one", "OpenCode · shop · "), p.card("touch two")
		c.notRun("one")
		p.answer(two, yes, inbox.Taken)
		p.answer(one, yes, inbox.Taken)
		p.answer(p.card("touch no"), no("not that one"), inbox.Taken)
		p.answer(p.card("bash(mkdir *)"), always, inbox.Taken)
		p.answer(p.card("edit: notes.txt", `"diff"`), yes, inbox.Taken)
		p.answer(p.card("Which colour?", "Green"), answers([]string{"ochre"}), inbox.Taken)
		c.told("ochre")
		c.told("on their phone: not that one")
		for _, name := range []string{"one", "two", "a", "b", "notes.txt"} {
			c.ran(name)
		}
		c.notRun("no")
		next := c.model.task([]call{shell("touch terminal")})
		p.answer(p.card(k.done()), answers([]string{"do " + next.name}), inbox.Taken)

		c.step("an answer at the terminal withdraws the card")
		r := p.card("touch terminal")
		term.dismiss(openCodeDialog, "Enter")
		p.withdrawn(r)
		p.answer(r, no(""), inbox.Late)
		c.ran("terminal")
		p.card(next.done())

		c.step("a subagent")
		sub := c.model.task([]call{shell("touch sub")})
		sub.parent = c.model.task([]call{{"task", object{"description": "Help", "prompt": sub.name, "subagent_type": "general"}}})
		term.start(sub.parent)
		p.answer(p.card("touch sub", "A subagent is asking"), yes, inbox.Taken)
		c.ran("sub")
		p.card(sub.parent.done())

		c.step("an error of the API")
		failing := c.model.task()
		failing.refusal = "The scripted account is empty"
		term.start(failing)
		p.notice(failing.refusal)

		c.step("the end of the agent")
		term.start(c.model.task([]call{shell("touch never")}))
		p.card("touch never")
		term.kill()
		c.quiet()
		c.notRun("never")

		c.step("a headless run reports its end")
		c.blindpost("back")
		k = c.model.task()
		c.background("opencode", "run", k.name)()
		p.notice(k.done())
	})
}
