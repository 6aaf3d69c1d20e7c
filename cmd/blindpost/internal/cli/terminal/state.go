package terminal

import (
	"regexp"
	"strings"
	"sync"

	"blindpost/cmd/blindpost/internal/cli"
)

// stateCommands are the commands that reach this computer's phones, and so share one --state.
const stateCommands = `setup|ask|notify|run|expect|hook|away|back|bridge|mcp|status|pair|phones|move|export|daemon`

// advisedCommand matches one of stateCommands between backticks, as its beginning and its arguments. It also matches a
// string as %q prints it, without any group, so that a command within a user's text is passed over.
var advisedCommand = sync.OnceValue(func() *regexp.Regexp {
	// The background process can have another PATH than its caller, and then names the program by its path.
	program := `(?:[^\s\x60]*[/\\])?blindpost(?:\.exe)?|` + regexp.QuoteMeta(Command())
	return regexp.MustCompile(`\B"(?:[^"\\\n]|\\.)*"|(\x60(?:` + program + `) (?:` + stateCommands + `))((?: [^\x60\n]*)?\x60)`)
})

// WithState adds the caller's --state to each command that a message advises between backticks, unless that command
// names a state itself. Without the flag the reader would pair, list or stop the default state instead.
func WithState(e cli.Env, state, message string) string {
	if !strings.Contains(message, "`") || e.StateFlags(state) == nil {
		return message
	}
	return advisedCommand().ReplaceAllStringFunc(message, func(match string) string {
		groups := advisedCommand().FindStringSubmatch(match)
		beginning, arguments := groups[1], groups[2]
		if beginning == "" || strings.Contains(arguments, " --state") {
			return match
		}
		return beginning + " --state " + Word(state) + arguments
	})
}

// CommandWithState is [Command] for a command that runs on the caller's state.
func CommandWithState(e cli.Env, state, command string, args ...string) string {
	words := append([]string{command}, e.StateFlags(state)...)
	return Command(append(words, args...)...)
}
