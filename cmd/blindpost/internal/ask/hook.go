package ask

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/askd"
	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/terminal"
	"blindpost/internal/textfile"
)

const hookAbout = `The PermissionRequest hook of Claude Code and Codex: reads their JSON, asks the phones,
and prints allow or deny. Without an answer, or if the phone cannot show the whole
input, it prints nothing and exits 0, so that the terminal's own prompt decides.
It never exits 2, which Codex takes for a denial.`

const (
	permissionRequest = "PermissionRequest"
	// maxHookInput is far above what a phone can show, so that the event of a large input is still known.
	maxHookInput = 64 << 20
	// hookMargin is added to --wait for the agent's own timeout, so that the hook ends first.
	hookMargin = 30 * time.Second
)

type hookCommand struct {
	*command
	wait        time.Duration
	printConfig bool
}

func newHook(e cli.Env) *hookCommand {
	c := &hookCommand{command: newCommand(e, "hook", "[flags]", hookAbout)}
	c.DurationVar(&c.wait, "wait", time.Minute, "`time` to wait for the phone; Codex blocks its terminal meanwhile")
	c.BoolVar(&c.printConfig, "print-config", false, "print what to paste into ~/.claude/settings.json or ~/.codex/hooks.json")
	return c
}

// HookFlags are the flags of `blindpost hook`.
func HookFlags() *flag.FlagSet { return newHook(cli.Env{}).FlagSet }

// RunHook is `blindpost hook`. Its failures have status 1, which decides nothing.
func RunHook(ctx context.Context, e cli.Env, args []string) (status int) {
	// What recover cannot catch then ends by a signal, and not with status 2.
	debug.SetTraceback("crash")
	c := newHook(e)
	defer func() {
		if p := recover(); p != nil {
			status = c.fail(1, fmt.Errorf("internal error: %v", p))
		}
	}()
	err := c.parseFlags(args)
	switch {
	case errors.Is(err, flag.ErrHelp):
		return 0
	case err != nil:
	case c.wait <= 0 || c.wait > maxTimeout:
		err = fmt.Errorf("--wait is above 0 and at most %v", maxTimeout)
	case c.printConfig:
		err = c.config()
	default:
		err = c.answer(ctx)
	}
	if err != nil {
		return c.fail(1, err)
	}
	return 0
}

type object = map[string]any

func (c *hookCommand) answer(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, c.wait+hookMargin/2)
	defer cancel()
	deadline := time.Now().Add(c.wait)
	doc, err := readAll(ctx, c.env.Stdin, maxHookInput)
	if errors.Is(err, errLongInput) {
		return c.undecided(err)
	}
	if err != nil {
		return err
	}
	if doc, err = textfile.Decode(doc); err != nil {
		return fmt.Errorf("standard input is not the JSON of a hook: %w", err)
	}
	var in hookInput
	if err := json.Unmarshal(doc, &in); err != nil {
		return fmt.Errorf("standard input is not the JSON of a hook: %w", err)
	}
	if in.Event != permissionRequest {
		return c.refuse(in.Event)
	}
	request, err := in.request()
	if err != nil {
		return c.undecided(err)
	}
	r, err := c.do(ctx, askd.Call{Op: askd.OpAsk, Request: request, Deadline: deadline})
	if err != nil || r.Answer == nil {
		return c.undecided(err)
	}
	decision := object{"behavior": "allow"}
	if !r.Answer.Approved {
		message := "The user has rejected this on their phone"
		if r.Answer.Text != "" {
			message += ": " + terminal.Sanitize(r.Answer.Text)
		}
		decision = object{"behavior": "deny", "message": message}
	}
	return printJSON(c.env.Stdout, object{"hookSpecificOutput": object{"hookEventName": permissionRequest, "decision": decision}})
}

// undecided leaves the decision to the terminal. The cause of a failure goes to standard error, which decides nothing.
func (c *hookCommand) undecided(err error) error {
	if f := new(askd.Failure); err != nil && (!errors.As(err, &f) || !f.TimedOut) {
		c.note("the terminal decides: %v", err)
	}
	return nil
}

// refuse answers another event. Where a hook that fails lets the call run, it denies the call; an agent reads
// that answer only after status 0.
func (c *hookCommand) refuse(event string) error {
	err := fmt.Errorf("this hook answers %s only, and was called for %.64q: `blindpost hook --print-config` shows how to set it up", permissionRequest, event)
	var denial object
	switch reason := c.Name() + ": " + err.Error(); event {
	case "PreToolUse":
		denial = object{"hookSpecificOutput": object{"hookEventName": event, "permissionDecision": "deny", "permissionDecisionReason": reason}}
	case "BeforeTool": // Gemini CLI
		denial = object{"decision": "deny", "reason": reason}
	default:
		return err
	}
	c.note("%v", err)
	return printJSON(c.env.Stdout, denial)
}

func (c *hookCommand) config() error {
	self, err := executable()
	if err != nil {
		return err
	}
	line := shellQuote(self) + " hook"
	if c.given("state") {
		state, err := filepath.Abs(c.state)
		if err != nil {
			return err
		}
		line += " --state " + shellQuote(state)
	}
	if c.given("wait") {
		line += " --wait " + c.wait.String()
	}
	hook := object{"type": "command", "command": line, "timeout": int((c.wait + hookMargin).Seconds())}
	c.note("add this to ~/.claude/settings.json for Claude Code, or to ~/.codex/hooks.json for Codex and trust it there with /hooks")
	e := json.NewEncoder(c.env.Stdout)
	e.SetIndent("", "  ")
	return e.Encode(object{"hooks": object{permissionRequest: []object{{"hooks": []object{hook}}}}})
}

// executable is an absolute path of this program, because an agent may have another PATH. It prefers the one in
// PATH, which a package manager keeps across upgrades.
func executable() (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", fmt.Errorf("failed to find this program: %w", err)
	}
	inPath, _ := exec.LookPath("blindpost")
	a, errA := os.Stat(self)
	b, errB := os.Stat(inPath)
	if cmp.Or(errA, errB) == nil && os.SameFile(a, b) && filepath.IsAbs(inPath) {
		return inPath, nil
	}
	return self, nil
}

var plainWord = regexp.MustCompile(`^[\w./:+-]+$`)

func shellQuote(path string) string {
	switch path = filepath.ToSlash(path); {
	case plainWord.MatchString(path):
		return path
	case runtime.GOOS == "windows":
		return `"` + path + `"`
	}
	return "'" + strings.ReplaceAll(path, "'", `'\''`) + "'"
}
