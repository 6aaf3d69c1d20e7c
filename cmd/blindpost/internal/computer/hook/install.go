package hook

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/escape"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/computer/agents"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
)

const (
	backupSuffix = ".before-blindpost"
	// quickTimeout is the coding agent's limit, in seconds, for a hook that does not wait for the phone.
	quickTimeout = 30
)

const headlessWarning = "Scripts that run an agent without a terminal now ring your phone, and wait up to %v at each prompt.\n" +
	"To leave them as they were:%s"

// presentAgents returns the coding agents that have their directory, or a program in PATH.
func presentAgents(e cli.Env) []agents.Agent {
	return slices.DeleteFunc(agents.All(), func(a agents.Agent) bool {
		var paths []string
		if dir := a.Dir(e); filepath.IsAbs(dir) {
			paths = append(paths, dir)
		}
		for _, bin := range filepath.SplitList(e.Variable("PATH")) {
			for _, suffix := range []string{"", ".exe", ".cmd"} {
				paths = append(paths, filepath.Join(bin, a.ID+suffix))
			}
		}
		return !slices.ContainsFunc(paths, exists)
	})
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// choose returns the coding agents that the arguments name, or else the default ones.
func (c *command) choose(ids []string, byDefault []agents.Agent) (chosen []agents.Agent, _ error) {
	if c.agent != "" {
		ids = append(ids, c.agent)
	}
	for _, id := range ids {
		a, err := findAgent(id)
		if err != nil {
			return nil, err
		}
		chosen = append(chosen, a)
	}
	if len(ids) == 0 {
		chosen = byDefault
	}
	if len(chosen) == 0 {
		return nil, errors.New(c.WithState("no coding agent was found; name one after `blindpost hook install`: " + agents.IDs()))
	}
	for _, a := range chosen {
		if !filepath.IsAbs(a.Path(c.Env)) {
			return nil, fmt.Errorf("the settings of %s cannot be found: HOME is not set", a.Name)
		}
	}
	return chosen, nil
}

// forEach changes each coding agent's file, and prints the report. One failure does not stop the others.
func (c *command) forEach(chosen []agents.Agent, change func(a agents.Agent, file string) (report string, _ error)) (errs []error) {
	for _, a := range chosen {
		file := a.Path(c.Env)
		report, err := change(a, file)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %s is unchanged: %w", a.Name, file, err))
			continue
		}
		c.say(escape.Lines(a.Name + ": " + report))
	}
	return errs
}

func (c *command) say(text string) { fmt.Fprintln(c.Env.Stdout, terminal.Fit(c.Env.Stdout, text)) }

// briefly prints whole hours as in "12h".
func briefly(d time.Duration) string { return strings.Replace(d.String(), "h0m0s", "h", 1) }

// nextSteps returns what the user has to do and know after installing.
func (c *command) nextSteps(a agents.Agent) string {
	if a.Caution == nil {
		return a.NextStep
	}
	return strings.TrimSpace(a.NextStep + "\n" + a.Caution(c.Env))
}

func (c *command) install(ids []string) error {
	chosen, err := c.choose(ids, presentAgents(c.Env))
	if err != nil {
		return err
	}
	if !c.Given("wait") {
		c.wait = installedWait
	}
	if c.printConfig {
		var errs []error
		for _, a := range chosen {
			errs = append(errs, c.printInstallation(a))
		}
		return errors.Join(errs...)
	}
	errs := c.forEach(chosen, func(a agents.Agent, file string) (string, error) {
		report, err := c.installIn(a, file)
		if errors.Is(err, errReadOnly) {
			err = errors.Join(err, c.printInstallation(a))
		}
		return report, err
	})
	if c.headless == on && len(errs) < len(chosen) {
		c.say(fmt.Sprintf(headlessWarning, briefly(c.wait), terminal.OnOwnLine(terminal.Command("hook", "install", "--headless=off"))))
	}
	return errors.Join(errs...)
}

func (c *command) uninstall(ids []string) error {
	if c.printConfig {
		return errors.New("--print-config must not be used with uninstall")
	}
	chosen, err := c.choose(ids, agents.All())
	if err != nil {
		return err
	}
	return errors.Join(c.forEach(chosen, uninstallFrom)...)
}

func uninstallFrom(a agents.Agent, file string) (report string, _ error) {
	doc, entries, err := readSettings(a, file)
	switch {
	case err != nil:
		return "", err
	case len(entries) == 0:
		return "no hook is installed in " + file, nil
	case a.Plugin != nil:
		return "removed " + file, os.Remove(file)
	}
	edited, _, err := editHooks(doc, nil)
	if err != nil {
		return "", err
	}
	return "removed the hook from " + file, writeSettings(file, edited)
}

// previousFlags returns the flags of the installed entries, or the defaults if there are none.
func (c *command) previousFlags(entries []agents.Entry) *command {
	if len(entries) == 0 {
		return newCommand(c.Env)
	}
	return flagsOf(c.Env, entries[0])
}

// stateAfter returns the --state of the new entries. A hook that is replaced keeps its state, which has the phones.
func (c *command) stateAfter(previous *command) string {
	return cmp.Or(c.givenState(), previous.givenState())
}

func (c *command) installIn(a agents.Agent, file string) (report string, _ error) {
	doc, entries, err := readSettings(a, file)
	if err != nil {
		return "", err
	}
	previous := c.previousFlags(entries)
	state := c.stateAfter(previous)
	edited, err := c.withHook(a, doc, state)
	if err != nil {
		return "", err
	}
	report = "the hook is already installed in " + file
	if !bytes.Equal(doc, edited) {
		// The backup is of the file before the first installation.
		needsBackup := doc != nil && a.Plugin == nil && previous.agent == ""
		report, err = replaceSettings(file, doc, edited, needsBackup)
		if err != nil {
			return "", err
		}
	}
	if previous.replies && !c.replies {
		report += "\nReplies are off; --replies turns them on again."
	}
	if used := cmp.Or(state, c.State); isUnpaired(used) {
		report += "\nNo phone is paired yet. To pair one:" + terminal.OnOwnLine(terminal.CommandWithState(c.Env, used, "setup"))
	}
	return report + "\n" + c.nextSteps(a), nil
}

func replaceSettings(file string, old, edited []byte, needsBackup bool) (report string, _ error) {
	report = "installed the hook in " + file
	if !needsBackup {
		return report, writeSettings(file, edited)
	}
	// Writing the same content finds out whether the file is read-only, before a needless backup is made.
	if err := writeSettings(file, old); err != nil {
		return "", err
	}
	if err := writeSettings(file+backupSuffix, old); err != nil {
		return "", err
	}
	return report + "\nThe previous file is " + file + backupSuffix + ".", writeSettings(file, edited)
}

func isUnpaired(state string) bool {
	place, err := statefile.Find(state)
	if err != nil {
		return false
	}
	settings, err := place.Settings()
	return err == nil && settings.Relay == ""
}

// printInstallation prints all that install adds to a coding agent's file.
func (c *command) printInstallation(a agents.Agent) error {
	file := a.Path(c.Env)
	_, entries, _ := readSettings(a, file) // a file that cannot be read has no state to keep
	config, err := c.withHook(a, nil, c.stateAfter(c.previousFlags(entries)))
	if err != nil {
		return err
	}
	if a.Plugin != nil {
		c.Note("for %s, save this as %s. %s", a.Name, file, c.nextSteps(a))
	} else {
		c.Note("for %s, add this to %s. %s", a.Name, file, c.nextSteps(a))
	}
	_, err = c.Env.Stdout.Write(config)
	return err
}

// withHook returns a coding agent's file with the hook in it.
func (c *command) withHook(a agents.Agent, doc []byte, state string) ([]byte, error) {
	words, err := c.installedWords(a, state)
	if err != nil {
		return nil, err
	}
	if a.Plugin != nil {
		return a.Plugin.Write(words), nil
	}
	line, inPowerShell := installedLine(words)
	var add agents.Object
	for _, h := range a.Hooks(c.replies) {
		entry := object{"type": "command", "command": line, "timeout": quickTimeout}
		if h.Waits {
			entry["timeout"] = int((c.wait + margin).Seconds())
		}
		maps.Copy(entry, h.Options)
		addShell(entry, a, inPowerShell)
		group := object{"hooks": []object{entry}}
		if h.Matcher != "" {
			group["matcher"] = h.Matcher
		}
		add = append(add, agents.Member{Name: h.Event, Value: agents.Encode(group)})
	}
	edited, _, err := editHooks(doc, add)
	return edited, err
}
