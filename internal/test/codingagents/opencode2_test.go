//go:build agents && linux

package codingagents

import (
	"os"
	"strings"
	"testing"

	"blindpost/internal/app/inbox"
)

func shell2(line string) call { return call{"shell", object{"command": line}} }

func colourQuestions() []call {
	options := []object{{"label": "teal", "description": "Green"}, {"label": "plum", "description": "Red"}}
	return []call{{"question", object{"questions": []object{
		{"question": "Which colour?", "header": "Colour", "options": options},
		{"question": "Which others?", "header": "Others", "options": options, "multiple": true},
	}}}}
}

// runOpenCode runs a task in `opencode run`. words are the command up to the task's name.
func (c *computer) runOpenCode(k *task, words ...string) *task {
	c.Helper()
	if out := c.background(append(words, k.name)...)(); !strings.Contains(out, k.done()) {
		c.fail("%q printed %q, want %q", words, out, k.done())
	}
	return k
}

// The plugin that serves OpenCode 1 in TestOpenCode also serves the real OpenCode 2, whose background service runs it.
func TestOpenCode2(t *testing.T) {
	isolate(t, func(c *computer) {
		c.run("git", "-c", "user.name=Ada", "-c", "user.email=ada@example.com", "commit", "-q", "--allow-empty", "-m", "Start")
		c.setUpOpenCode2(longIdle, "--replies", "--headless=on")
		term := c.openCode()
		p := c.phone

		c.step("at the desk the phone hears nothing")
		p.silentDuring(func() {
			k := term.start(c.model.task([]call{shell2("touch desk")}))
			term.dismiss(openCodeDialog, "Enter")
			c.ran("desk")
			term.shows(k.done())
			c.await("the hook for the end of the turn", func() bool { return len(c.hooks()) > 0 })
			term.pressUntil("BSpace", "the end of the hooks", func() bool { return len(c.hooks()) == 0 })
		})

		c.step("away: two calls at once, reject, allow always, a write, an edit, questions, and a reply")
		c.blindpost("away")
		k := term.start(c.model.task(
			[]call{shell2("touch one"), shell2("touch two")}, []call{shell2("touch no")}, []call{shell2("mkdir a")}, []call{shell2("mkdir b")},
			[]call{{"write", object{"path": c.project + "/notes.txt", "content": "one\n"}}},
			[]call{{"edit", object{"path": "notes.txt", "oldString": "one", "newString": "two"}}},
			colourQuestions()))
		one, two := p.card("shell: touch one", "OpenCode · shop · "), p.card("touch two")
		c.notRun("one")
		p.answer(two, yes, inbox.Taken)
		p.answer(one, yes, inbox.Taken)
		p.answer(p.card("touch no"), no("not that one"), inbox.Taken)
		p.answer(p.card("shell(mkdir *)", "stored until you remove it, for this project"), always, inbox.Taken)
		p.answer(p.card("edit: notes.txt", "@@ -0,0"), yes, inbox.Taken)
		edit := p.card("edit: notes.txt", "@@ -1,1")
		if diff := edit.Card.Blocks[0]; diff.Type != "diff" || !strings.HasSuffix(diff.Content(), "-one\n+two\n") {
			c.fail("the first block of an edit is %+v, want its diff", diff)
		}
		p.answer(edit, yes, inbox.Taken)
		p.answer(p.card("Which colour?", "Green"), answers([]string{"ochre"}, []string{"teal", "plum"}), inbox.Taken)
		c.told(`\"Which colour?\"=\"ochre\", \"Which others?\"=\"teal, plum\"`)
		c.told("on their phone: not that one")
		for _, name := range []string{"one", "two", "a", "b"} {
			c.ran(name)
		}
		c.notRun("no")
		if got := c.read("notes.txt"); got != "two\n" {
			c.fail("the edited file has %q, want two", got)
		}
		finished := p.card(k.done())
		c.run("opencode", "reload") // which unloads the plugin, as an idle hour does
		next := c.model.task([]call{shell2("touch terminal")}, colourQuestions())
		p.answer(finished, answers([]string{"do " + next.name}), inbox.Taken)

		c.step("an answer at the terminal withdraws the card, and the phone dismisses a question")
		r := p.card("touch terminal")
		term.dismiss(openCodeDialog, "Enter")
		p.withdrawn(r)
		p.answer(r, no(""), inbox.Late)
		c.ran("terminal")
		p.answer(p.card("Which colour?"), no(""), inbox.Taken)
		c.quiet()

		c.step("the turn is not finished while a subagent works in the background")
		sub := c.model.task([]call{shell2("touch sub")})
		sub.parent = c.model.task([]call{{"subagent", object{"description": "Help", "prompt": sub.name, "agent": "general", "background": true}}})
		p.ringsDuring(1, func() {
			term.shows(term.start(sub.parent).done())
			r = p.card("touch sub", "A subagent is asking")
		})
		p.answer(r, yes, inbox.Taken)
		c.ran("sub")
		finished = p.card(sub.parent.done())

		c.step("an error of the API")
		failing := c.model.task()
		failing.refusal = "The scripted account is empty"
		term.start(failing)
		p.withdrawn(finished)
		p.notice(failing.refusal)

		c.step("a call outlasts its terminal, but not the service")
		term.start(c.model.task([]call{shell2("touch closed")}, []call{shell2("touch never")}))
		r = p.card("touch closed")
		term.kill()
		p.answer(r, yes, inbox.Taken)
		c.ran("closed")
		p.card("touch never")
		c.run("opencode", "service", "stop")
		c.quiet()
		c.notRun("never")

		c.step("the rule outlasts the service, as its card says")
		c.blindpost("back")
		k = c.runOpenCode(c.model.task([]call{shell2("mkdir c")}), "opencode", "run", "--standalone")
		c.ran("c")
		p.notice(k.done())
	})
}

// One service runs the hooks of all projects, terminals and scripts, with the environment of the first of them.
func TestOpenCode2Service(t *testing.T) {
	isolate(t, func(c *computer) {
		c.setUpOpenCode2(longIdle)
		p := c.phone
		c.blindpost("away")
		blog := c.root + "/blog"
		must(0, os.Mkdir(blog, 0o700))

		c.step("OpenCode refuses the plugin of v0.15.0, and the commands say so")
		plugin := c.home + "/.config/opencode/plugins/blindpost.js"
		older, _, _ := strings.Cut(string(must(os.ReadFile(plugin))), "export default")
		c.write(plugin, older)
		const refusal = "OpenCode 2 refuses this plugin"
		if out := c.blindpost("away"); !strings.Contains(out, refusal) {
			c.fail("away printed %q, want %q", out, refusal)
		}

		c.step("a script starts the service with BLINDPOST_HOOK=off, and then the hook is installed again")
		c.runOpenCode(c.model.task(), "BLINDPOST_HOOK=off", "opencode", "run")
		c.blindpost("hook", "install", "opencode", longIdle)
		shop := c.openCode()
		other := c.open("-C", blog, "PWD="+blog, "opencode")
		other.shows("Ask anything")

		c.step("two projects ring once each")
		inShop, inBlog := c.model.task([]call{shell2("touch shop")}), c.model.task([]call{shell2("touch blog")})
		p.ringsDuring(2, func() {
			shop.start(inShop)
			other.start(inBlog)
			p.card("touch shop", "OpenCode · shop · ", "every repository that has no commit")
			p.card("touch blog", "OpenCode · blog · ")
		})
		p.answer(p.card("touch blog"), yes, inbox.Taken)
		c.ran("../blog/blog")
		p.notice(inBlog.done())
		c.notRun("shop")

		c.step("a script beside a terminal is silent, unless it has BLINDPOST_HOOK=on")

		p.ringsDuring(1, func() {
			c.runOpenCode(c.model.task([]call{shell2("touch never")}), "opencode", "run")
			loud := c.runOpenCode(c.model.task([]call{shell2("touch never")}), "BLINDPOST_HOOK=on", "opencode", "run")
			p.notice(loud.done())
		})
		c.notRun("never")
		p.answer(p.card("touch shop"), yes, inbox.Taken)
		p.notice(inShop.done())

		c.step("a terminal beside a script rings")
		slow := c.model.task()
		slow.gate = make(chan struct{})
		wait := c.background("opencode", "run", slow.name)
		c.told(slow.name)
		p.notice(shop.start(c.model.task()).done())
		p.silentDuring(func() {
			close(slow.gate)
			wait()
			c.quiet()
		})

		c.step("a terminal with BLINDPOST_HOOK=off is silent")
		other.kill()
		other = c.open("-C", blog, "PWD="+blog, "BLINDPOST_HOOK=off", "opencode")
		other.shows("Ask anything")
		p.silentDuring(func() {
			other.shows(other.start(c.model.task()).done())
			c.quiet()
		})
		other.kill()
		shop.kill()

		c.step("a call that --auto approves does not ring")
		auto := c.openCode("--auto")
		p.ringsDuring(1, func() { p.notice(auto.start(c.model.task([]call{shell2("touch auto")})).done()) })
		c.ran("auto")
		auto.kill()

		c.step("with --standalone a question is only announced")
		alone := c.openCode("--standalone")
		alone.start(c.model.task([]call{shell2("touch alone")}, colourQuestions(), []call{shell2("touch never")}))
		p.answer(p.card("touch alone"), yes, inbox.Taken)
		c.ran("alone")
		p.notice("Which colour?")
		alone.kill()
		c.quiet()
	})
}
