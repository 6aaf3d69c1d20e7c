package hook

import (
	"errors"
	"strings"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/computer/agents"
	"blindpost/cmd/blindpost/internal/computer/presence"
)

// This file reads cli.HookVariable, which turns the hook on or off for one run of a coding agent.

var errUnknownSwitch = errors.New(cli.HookVariable + " must be on or off, and is ignored")

// parseSwitch returns on, off, or "" for a value that decides nothing.
func parseSwitch(value string) (string, error) {
	switch strings.ToLower(strings.TrimSpace(value)) {
	case "":
		return "", nil
	case on, "1", "true", "yes", "y":
		return on, nil
	case off, "0", "false", "no", "n":
		return off, nil
	}
	return "", errUnknownSwitch
}

// CheckSwitch returns an error if the environment has a value of [cli.HookVariable] that the hook ignores.
func CheckSwitch(e cli.Env) error {
	_, err := parseSwitch(e.Variable(cli.HookVariable))
	return err
}

// readSwitch is parseSwitch with the error on standard error.
func (c *command) readSwitch(value string) string {
	setting, err := parseSwitch(value)
	if err != nil {
		c.Note("%v", err)
	}
	return setting
}

// switchOf returns the variable's value for a run of a coding agent.
func (c *command) switchOf(t agents.Terminal) string {
	value := c.Env.Variable(cli.HookVariable)
	if t.Shared && len(t.Processes) > 0 {
		return commonSwitch(t.Processes, value)
	}
	return value
}

// isEnabled reports whether the hook serves this run of a coding agent.
func (c *command) isEnabled(t agents.Terminal) bool {
	if setting := c.readSwitch(c.switchOf(t)); setting != "" {
		return setting == on
	}
	return !t.Headless || c.headless == on
}

// commonSwitch returns the variable's value if it means the same for all processes, and otherwise "". Where the
// system does not reveal their environment, it returns fallback.
func commonSwitch(processes presence.Processes, fallback string) (common string) {
	for i, p := range processes {
		value, ok := p.Variable(cli.HookVariable)
		if !ok {
			return fallback
		}
		if setting, err := parseSwitch(value); err == nil {
			value = setting
		}
		if i > 0 && value != common {
			return ""
		}
		common = value
	}
	return common
}

// warnOfInvalidHookVariable tells the user of a value that is ignored, when a turn begins.
func (c *command) warnOfInvalidHookVariable(a agents.Agent, in agents.Input, turn agents.Key) {
	if CheckSwitch(c.Env) == nil {
		return // which spares the list of processes
	}
	j := job{Terminal: c.locate(a, in), Input: in}
	if _, err := parseSwitch(c.switchOf(j.Terminal)); err != nil {
		c.remark(a, j, turn, err.Error())
	}
}
