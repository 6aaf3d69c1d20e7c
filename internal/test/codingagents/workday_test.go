//go:build agents && linux

package codingagents

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"blindpost/internal/app/card"
	"blindpost/internal/app/inbox"
)

// sendBackFourTimes is a Stop hook that lets a turn end only at its fifth try.
const sendBackFourTimes = `echo >>tries; [ $(wc -l <tries) -gt 4 ] || { sleep 1; echo '{"decision":"block","reason":"Check it again"}'; }`

// The phone rings once when a turn really ends, and not for attempts that another hook blocks or for
// scheduled turns.
func TestClaudeEndsOfTurns(t *testing.T) {
	isolate(t, func(c *computer) {
		c.setUpClaude()
		c.projectHooks(map[string]string{"Stop": sendBackFourTimes})
		term := c.claude()
		p := c.phone
		c.blindpost("away")

		c.step("another hook sends the agent back four times")
		p.ringsDuring(1, func() {
			p.notice(term.start(c.model.task()).done())
			if tries := len(c.read("tries")); tries != 5 {
				c.fail("the phone has rung after %d tries", tries)
			}
			c.quiet()
		})

		c.step("a Monitor and a schedule ring once, and a tick does not")
		p.ringsDuring(1, func() {
			k := term.start(c.claudeTask(
				call{"Monitor", object{"command": "sleep 1000", "description": "Watch", "timeout_ms": 300_000}},
				call{"CronCreate", object{"cron": "* * * * *", "prompt": "the clock ticks", "recurring": true}}))
			p.notice(k.done())
			tries := len(c.read("tries"))
			c.await("the end of a tick", func() bool { return len(c.read("tries")) > tries })
			time.Sleep(2 * time.Second) // for our own hook of that event to start
			c.quiet()
		})
		if notice := p.lastNotice("All of"); notice.Format != inbox.FormatMarkdown {
			c.fail("the end of a turn is %+v", notice)
		}
	})
}

// A dialog that the phone cannot answer causes a notification. A prompt that it can answer (a card)
// causes no extra one.
func TestClaudeOtherDialogs(t *testing.T) {
	isolate(t, func(c *computer) {
		c.setUpClaude()
		c.env = append(c.env, "ENABLE_TOOL_SEARCH=false")
		c.addLab("claude")
		c.write(c.project+"/.claude/settings.json", encode(object{
			"permissions": object{"allow": []string{"mcp__lab", "Bash"}},
			"sandbox":     object{"enabled": true, "enableWeakerNestedSandbox": true},
		}))
		term := c.claude()
		p := c.phone
		c.blindpost("away")

		c.step("an MCP server wants a URL opened")
		k := term.start(c.claudeTask(call{"mcp__lab__login", object{}}))
		p.notice("needs your input")
		term.dismiss("wants to open a URL", "Escape")
		p.notice(k.done())

		c.step("a prompt with a card gets no notice beside it")
		p.ringsDuring(2, func() {
			k = term.start(c.claudeTask(call{"Write", object{"file_path": c.project + "/notes", "content": "one\n"}}))
			r := p.card("Write: notes")
			time.Sleep(10 * time.Second) // Claude Code's own notification comes after 6 s
			p.answer(r, yes, inbox.Taken)
			p.notice(k.done())
		})

		c.step("the sandbox asks about a port")
		term.start(c.claudeTask(bash("curl -sS -m 100 --noproxy '' " + c.model.url)))
		p.notice("needs network access")
	})
}

// TestClaudeWorkday checks that the phone stays silent while the user works at the terminal, and rings
// after they leave. It uses short timeouts. The hook's own tests simulate an hour with the real ones.
func TestClaudeWorkday(t *testing.T) {
	isolate(t, func(c *computer) {
		c.setUpClaude("--idle=5s", "--finished-after=20s")
		term := c.claude()
		p := c.phone

		c.step("eight turns, each read for longer than --idle, with scripts in the background")
		p.silentDuring(func() {
			var scripts []func() string
			for i := range 8 {
				k := term.start(c.model.task())
				term.shows(k.done())
				if i%4 == 0 {
					scripts = append(scripts, c.background(headlessClaude(c.claudeTask(bash("touch script")))...))
				}
				time.Sleep(7 * time.Second)
			}
			for _, wait := range scripts {
				term.press("BSpace")
				time.Sleep(time.Second)
				term.press("BSpace")
				wait()
			}
		})

		c.step("a focus event and a script's keys do not stand for the user")
		k := term.start(c.model.task())
		term.shows(k.done())
		time.Sleep(2 * time.Second)
		term.press("FocusOut")
		time.Sleep(11 * time.Second) // Linux updates a terminal's access time only every 8 s
		c.await("the notice", func() bool {
			term.script("BSpace")
			time.Sleep(time.Second)
			return p.countNotices(k.done()) > 0
		})

		c.step("a subagent asks just after the user has left")
		term.start(c.delegated(bash("touch sub")))
		p.answer(p.card("touch sub"), yes, inbox.Taken)
		c.ran("sub")
	})
}

// A prompt that Codex shows just after the user's last keystroke can still be answered from the phone.
func TestCodexJustLeft(t *testing.T) {
	isolate(t, func(c *computer) {
		c.setUpCodex("--idle=5s")
		c.addLab("codex")
		other := object{"hooks": []object{{"type": "command", "command": sendBackFourTimes}}}
		hooks := c.home + "/.codex/hooks.json"
		c.write(hooks, strings.Replace(string(must(os.ReadFile(hooks))), `"Stop": [`, fmt.Sprintf(`"Stop": [%s,`, encode(other)), 1))
		term := c.codex()
		p := c.phone

		c.step("patches and MCP calls show at the terminal at once, and the phone can answer them")
		k := term.start(c.model.task(patch("first", "second"), c.codexLab("refused"), c.codexLab("called")))
		term.shows(codexDialog)
		answerPatch := func(response card.Response) (file string) { // Codex chooses the order
			r := p.card("apply_patch: ")
			p.answer(r, response, inbox.Taken)
			p.withdrawn(r)
			return strings.TrimPrefix(r.Card.Title, "apply_patch: ")
		}
		c.ran(answerPatch(yes))
		// Codex passes a reason to the model at once, and the model's next call could overtake a patch that still waits.
		rejected := answerPatch(no("not that one"))
		term.shows("Allow the lab MCP server")
		c.notRun(rejected)
		p.answer(p.card("mcp__lab__touch", "refused"), no(""), inbox.Taken)
		r := p.card("mcp__lab__touch", "called")

		c.step("another hook sends the agent back four times")
		c.blindpost("away")
		p.ringsDuring(1, func() {
			p.answer(r, yes, inbox.Taken)
			p.notice(k.done())
			if tries := len(c.read("tries")); tries != 5 {
				c.fail("the phone has rung after %d tries", tries)
			}
			c.quiet()
		})
		c.ran("called")
		c.notRun("refused")
	})
}
