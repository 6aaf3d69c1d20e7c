// Package agents has an adapter for each coding agent. An adapter translates what the coding agent tells its hook
// into an [Event], and the phone's answer back. Package hook decides when the phone rings.
//
// A new coding agent is a file with its adapter, and an entry in [All].
package agents

import (
	"path/filepath"
	"slices"
	"strings"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/computer/presence"
)

// Agent is the adapter of one coding agent.
type Agent struct {
	// ID is the value of --agent, and the name of the coding agent's program.
	ID   string
	Name string
	// Read translates an input. It may be called again in another process, so it changes nothing.
	Read func(Setting, Input) Event
	// Locate finds where the coding agent shows its prompts, given all processes and the hook's own ancestry.
	Locate func(e cli.Env, in Input, all, ancestry presence.Processes) Terminal

	// Dir is the coding agent's own directory, and File is where the hook is installed, relative to it.
	Dir  func(e cli.Env) string
	File string
	// NextStep is what the user has to do after installing.
	NextStep string
	// Caution, if set, returns what else the user should know after installing, or "".
	Caution func(e cli.Env) string
	// Hooks lists the entries for a settings file. It is nil for a coding agent that takes a Plugin.
	Hooks  func(replies bool) []Hook
	Plugin *Plugin
	// PowerShell has the further members that make an entry run in PowerShell, for Windows.
	PowerShell map[string]any
	// Obstacle, if set, returns what keeps the installed entries from running, or "".
	Obstacle func(e cli.Env, installed []Entry) string

	// MessageEvents are those at which the coding agent shows the user a hook's message; see [Agent.Message].
	MessageEvents []string
	// FinalEvent, if set, ends a session. If the hook fails there, the coding agent prints its standard error.
	FinalEvent string
	// RejectsHeadless says that a headless run rejects its prompts without waiting for the hook.
	RejectsHeadless bool

	// Pasted is set for a coding agent that takes the configuration of `hook --print-config`.
	Pasted *PastedHook
}

// Path returns the file in which the hook is installed. It is relative if the home directory is not known.
func (a Agent) Path(e cli.Env) string { return filepath.Join(a.Dir(e), a.File) }

// Message returns the JSON with which a hook shows the user a text at an event, or nil if that is not possible.
func (a Agent) Message(event, text string) any {
	if !slices.Contains(a.MessageEvents, event) {
		return nil
	}
	return object{"systemMessage": text}
}

// All returns the adapters.
func All() []Agent { return []Agent{claude(), codex(), openCode()} }

// Find returns the adapter with an ID.
func Find(id string) (Agent, bool) {
	for _, a := range All() {
		if a.ID == id {
			return a, true
		}
	}
	return Agent{}, false
}

// IDs lists the coding agents for a help text, as in "a, b or c".
func IDs() string { return enumerate(func(a Agent) string { return a.ID }) }

// Names is [IDs] with the names that their makers use.
func Names() string { return enumerate(func(a Agent) string { return a.Name }) }

func enumerate(word func(Agent) string) string {
	var words []string
	for _, a := range All() {
		words = append(words, word(a))
	}
	return terminal.Enumerate(words, "or")
}

// Setting is what an adapter knows beside its input.
type Setting struct {
	Env cli.Env
	// Replies says that the end of a turn gets a card that asks for the next instruction.
	Replies bool
	// HasNote reports whether an earlier event has left a note.
	HasNote func(Note) bool
}

// Hook describes an entry to write into a settings file.
type Hook struct {
	Event, Matcher string
	// Waits says that the hook may run for as long as a card lasts.
	Waits bool
	// Options are further members of the entry.
	Options map[string]any
}

// Entry is one of our entries as it stands in a settings file.
type Entry struct {
	Event, Matcher string
	// Group is the position in the event's list, and Index the position in that group.
	Group, Index int
	Members      Object
	// Command is the program and its arguments.
	Command []string
}

// Plugin is a whole file that starts the hook for each event, and talks to it in lines. opencode.js describes them.
type Plugin struct {
	// Write returns the file that runs a command.
	Write func(command []string) []byte
	// Command returns the command in such a file, and nil for any other file.
	Command func(file []byte) []string
	// Refusal returns why the installed coding agent does not load such a file, or "".
	Refusal func(e cli.Env, file []byte) string
}

// Terminal is where a coding agent shows its prompts.
type Terminal struct {
	// Processes are those that may show them.
	Processes presence.Processes
	// Headless says that nobody is shown a prompt: the coding agent rejects it unless a hook answers.
	Headless bool
	// Hosted says that another program shows the prompts, such as an editor or a client that attaches later.
	Hosted bool
	// Shared says that the hook runs in a process that serves several runs, and so lacks this run's environment.
	Shared bool
}

type object = map[string]any

// configDir returns the directory that a variable names, or else one below the home directory; "" without either.
func configDir(e cli.Env, variable, inHome string) string {
	if dir := e.Variable(variable); dir != "" {
		return dir
	}
	for _, name := range []string{"HOME", "USERPROFILE"} {
		if home := e.Variable(name); home != "" {
			return filepath.Join(home, inHome)
		}
	}
	return ""
}

// hasArgument reports whether a process has one of these arguments, alone or in the form name=value.
func hasArgument(p presence.Process, names ...string) bool {
	return len(p.Args) > 0 && slices.ContainsFunc(p.Args[1:], func(arg string) bool {
		name, _, _ := strings.Cut(arg, "=")
		return slices.Contains(names, name)
	})
}
