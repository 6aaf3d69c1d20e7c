package agents

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/computer/presence"
	"blindpost/internal/util/textfile"
)

// This file finds out whether a session of Claude Code is working or waiting for the user. It relies on two environment
// variables and a status file that are not documented. Without them, the hook has only keystrokes and later events to
// tell that a prompt was answered.

// claudeStatus is a session's file in ~/.claude/sessions.
type claudeStatus struct {
	// Kind is "bg" for a background session.
	Kind string
	// Status is "waiting" while a dialog is open, "busy" during a turn, and "idle" or "shell" after it.
	Status string
	// PromptedAt is when the user last typed an instruction.
	PromptedAt json.Number
}

func readClaudeStatus(e cli.Env, pid string) (status claudeStatus) {
	doc, _ := textfile.ReadBytes(filepath.Join(claudeDir(e), "sessions", filepath.Base(pid)+".json"), textfile.MaxJSON)
	_ = json.Unmarshal(doc, &status) // a member of another type stays empty
	return status
}

func claudeStatusAt(e cli.Env, t Terminal) claudeStatus {
	if len(t.Processes) == 0 {
		return claudeStatus{}
	}
	return readClaudeStatus(e, strconv.Itoa(t.Processes[0].PID))
}

// locateClaude finds Claude Code among the hook's ancestor processes, and decides whether anybody sees its prompts.
func locateClaude(e cli.Env, _ Input, _, ancestry presence.Processes) (t Terminal) {
	i := slices.IndexFunc(ancestry, func(p presence.Process) bool { return strconv.Itoa(p.PID) == e.Variable("CLAUDE_PID") })
	if i < 0 {
		i = slices.IndexFunc(ancestry, func(p presence.Process) bool { return p.Terminal != "" })
	}
	if i >= 0 {
		t.Processes = ancestry[i : i+1]
	}
	if e.Variable("CLAUDE_CODE_SESSION_ATTENDED") != "0" {
		return t
	}
	// The variable is also 0 for sessions that show prompts. An SDK passes this flag if its host can answer them.
	hasHost := i >= 0 && hasArgument(ancestry[i], "--permission-prompt-tool")
	t.Hosted = hasHost || claudeStatusAt(e, t).Kind == "bg"
	t.Headless = !t.Hosted
	return t
}

// observeClaudeDialog returns a function that polls the status file for the stage of a dialog. Polling is needed
// because Claude Code does not stop the hook after an approval at the terminal, and sends no event until the tool has
// finished.
func observeClaudeDialog(e cli.Env, t Terminal) func() Stage {
	var wasShown atomic.Bool
	return func() Stage {
		switch claudeStatusAt(e, t).Status {
		case "waiting":
			wasShown.Store(true)
			return Shown
		case "busy", "idle", "shell":
			if wasShown.Load() {
				return Decided
			}
			return Pending
		}
		return Unknown
	}
}

// observeClaudeCall follows a permission prompt.
func observeClaudeCall(e cli.Env, o origin, in Input, t Terminal, blocking bool) func() Stage {
	dialog := observeClaudeDialog(e, t)
	if blocking || t.Headless { // there is no dialog while the hook runs
		dialog = func() Stage { return Unknown }
	}
	command := toolInput(in).Text("command")
	if command == "" || len(t.Processes) == 0 || !claudeHasOtherResponder(e, o, t) {
		return dialog
	}
	hasStarted := watchForShell(t.Processes[0].PID, command)
	return func() Stage {
		if hasStarted() {
			return Decided
		}
		return dialog()
	}
}

// watchForShell returns a function that reports whether Claude Code has started a shell for a command since the
// hook began. That is the only sign of another hook's yes to a prompt without a dialog.
func watchForShell(claudePID int, command string) func() bool {
	unquoted := strings.NewReplacer(`'`, "", `"`, "", `\`, "")
	want := "eval " + unquoted.Replace(command) + " "
	shells := func() (pids []int) {
		for _, p := range presence.List() {
			if p.Parent == claudePID && strings.Contains(unquoted.Replace(strings.Join(p.Args, " ")), want) {
				pids = append(pids, p.PID)
			}
		}
		return pids
	}
	// An equal command may be running in the background. It has a lower PID than the hook, unless PIDs have wrapped.
	older := slices.DeleteFunc(shells(), func(pid int) bool { return pid > os.Getpid() })
	var (
		mu       sync.Mutex
		lookedAt time.Time
		started  bool
	)
	return func() bool {
		mu.Lock()
		defer mu.Unlock()
		if !started && time.Since(lookedAt) >= time.Second {
			started = slices.ContainsFunc(shells(), func(pid int) bool { return !slices.Contains(older, pid) })
			lookedAt = time.Now()
		}
		return started
	}
}

// observeClaudeTurn follows the end of a turn. The session stays busy until all Stop hooks have let it end.
func observeClaudeTurn(e cli.Env, t Terminal) func() Stage {
	return func() Stage {
		if claudeStatusAt(e, t).Status == "busy" {
			return Pending
		}
		return Unknown
	}
}
