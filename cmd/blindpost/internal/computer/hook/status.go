package hook

import (
	"bytes"
	"errors"
	"io/fs"
	"path/filepath"
	"strings"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/escape"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/computer/agents"
	"blindpost/internal/util/textfile"
)

var errForeignPlugin = errors.New("it is not the plugin that `blindpost hook install` writes")

// Installation is a hook in a coding agent's settings.
type Installation struct {
	Agent string `json:"agent"`
	File  string `json:"file"`
	// Pasted says that the user has copied the hook from --print-config. Such a hook handles only permission prompts.
	Pasted  bool `json:"pasted,omitempty"`
	Replies bool `json:"replies,omitempty"`
	// HeadlessOff says that it leaves headless runs alone.
	HeadlessOff bool `json:"headless_off,omitempty"`
	// Problem says why it cannot work.
	Problem string `json:"problem,omitempty"`
	// Obstacle says what in the coding agent's other settings keeps it from running.
	Obstacle string `json:"obstacle,omitempty"`

	// scripts says what a headless run does.
	scripts string
	// isForeign says that the file is a plugin that the user has written or reformatted, which may well work.
	isForeign bool
}

// IsBroken reports whether the hook is known not to work.
func (i Installation) IsBroken() bool { return i.Problem != "" && !i.isForeign }

// String returns a line that is fit to print.
func (i Installation) String() string {
	line := i.Agent + ", in " + i.File
	if i.Replies {
		line += ", with replies"
	}
	switch {
	case i.Problem != "":
		return escape.Line(line + ": " + i.Problem)
	case i.Obstacle != "":
		line += ": " + strings.TrimSuffix(i.Obstacle, ".")
	case i.Pasted:
		line += ", for permission prompts only; `blindpost hook install` adds the rest"
	}
	line += "; " + i.scripts
	return escape.Line(line)
}

// Installed returns the hooks in the user's settings of all coding agents.
func Installed(e cli.Env) (all []Installation) {
	for _, a := range agents.All() {
		if i, ok := installationOf(e, a); ok {
			all = append(all, i)
		}
	}
	return all
}

// Broken describes each installed hook that cannot work, in a line that is fit to print.
func Broken(e cli.Env) (lines []string) {
	for _, i := range Installed(e) {
		if i.IsBroken() || i.Obstacle != "" {
			lines = append(lines, i.String())
		}
	}
	return lines
}

func installationOf(e cli.Env, a agents.Agent) (_ Installation, found bool) {
	i := Installation{Agent: a.Name, File: a.Path(e)}
	if !filepath.IsAbs(i.File) {
		return i, false
	}
	doc, entries, err := readSettings(a, i.File)
	if err != nil {
		i.Problem = "the file cannot be read: " + err.Error()
		i.isForeign = errors.Is(err, errForeignPlugin)
		// A file that is too large to read may have a hook in it.
		return i, bytes.Contains(doc, []byte("blindpost")) || errors.Is(err, textfile.ErrTooLarge)
	}
	if len(entries) == 0 {
		return i, false
	}
	flags := flagsOf(e, entries[0])
	i.Pasted = flags.agent == ""
	i.Replies = flags.replies
	i.HeadlessOff = flags.headless == off
	i.scripts = describeScripts(a, flags)
	i.Problem = problemOf(e, a, doc, entries[0])
	if a.Obstacle != nil {
		i.Obstacle = a.Obstacle(e, entries)
	}
	return i, true
}

// problemOf returns why an entry in a coding agent's file cannot work, or "".
func problemOf(e cli.Env, a agents.Agent, doc []byte, entry agents.Entry) string {
	if program := entry.Command[0]; isGone(program) {
		return program + " is gone; run `blindpost hook install` again"
	}
	if a.Plugin == nil {
		return ""
	}
	if refusal := a.Plugin.Refusal(e, doc); refusal != "" {
		return refusal + "; run `" + terminal.Command(reinstallArgs(e, entry)...) + "`"
	}
	return ""
}

func isGone(program string) bool { return filepath.IsAbs(program) && !exists(program) }

// describeScripts says what a headless run does under an entry with these flags.
func describeScripts(a agents.Agent, flags *command) string {
	switch {
	case flags.headless == off:
		return "scripts neither ring nor wait"
	case a.RejectsHeadless:
		return "with --headless=on, scripts ring when they end"
	}
	wait := installedWait
	if flags.Given("wait") || flags.agent == "" {
		wait = flags.wait
	}
	return "with --headless=on, scripts ring and wait up to " + briefly(wait) + " at each prompt"
}

// readSettings returns a coding agent's file, which need not exist, and our entries in it.
func readSettings(a agents.Agent, file string) (doc []byte, _ []agents.Entry, _ error) {
	doc, err := textfile.ReadBytes(file, textfile.MaxAgentSettings)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil, nil
	case err != nil:
		return nil, nil, err
	case a.Plugin == nil:
		_, entries, err := editHooks(doc, nil)
		return doc, entries, err
	}
	command := a.Plugin.Command(doc)
	if len(command) < 2 {
		return doc, nil, errForeignPlugin
	}
	return doc, []agents.Entry{{Command: command}}, nil
}

// flagsOf reads the flags of an entry.
func flagsOf(e cli.Env, entry agents.Entry) *command {
	c := newCommand(e)
	_ = cli.ParseArgs(c.FlagSet, entry.Command[2:]) // those before a wrong one still count
	return c
}
